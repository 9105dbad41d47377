//! The setup file: one YAML file with the topics, queues, schemas, users and ACLs that must exist (`docs/apply.md`).
//!
//! [`Setup::parse`] reads it, [`Setup::plan`] compares it with a cluster, and [`Setup::execute`] makes the changes. [`export`]
//! writes the file of a cluster. All of them are Kafka clients, with the permissions of their user.
//!
//! | module | job |
//! |---|---|
//! | `yaml` | reads and writes YAML, with the line of each value |
//! | `plan` | the steps that make a cluster match the file |
//! | `export` | writes the file |
//! | `sections` | reads, compares and exports each kind of thing |

mod export;
mod plan;
mod sections;
mod yaml;

use std::collections::BTreeMap;

use client::Client;
pub use export::{Exported, export};
pub use plan::{Action, Options, Plan, Seeding, Step};
use plan::{Names, Planner};
use sections::{acls, bindings, exchanges, fallbacks, queues, schemas, topics, users};
use yaml::{Fields, Node};

/// The keys of the file.
pub const SECTIONS: [&str; 7] = ["schemas", "topics", "queues", "exchanges", "bindings", "users", "acls"];

/// The maximum number of steps in which another client may be faster.
const MAX_RACES: usize = 1000;

/// A mistake in the file, or an error of the cluster.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct SetupError {
    /// The line that it concerns, from 1.
    pub line: Option<usize>,
    reason: String,
    /// The code of a broker that has rejected a request.
    code: Option<model::ErrorCode>,
}

type Result<T, E = SetupError> = std::result::Result<T, E>;

/// The files and environment variables to which a setup file refers.
pub trait Inputs {
    /// Returns the text of a file, whose path is relative to the setup file. The error is a message for the user.
    fn file(&self, path: &str) -> Result<String, String>;
    /// Returns the value of a variable, unless it is missing or empty.
    fn variable(&self, name: &str) -> Option<String>;
}

/// The content of a setup file. A section that it lacks is `None`, and is never pruned.
pub struct Setup {
    schemas: Option<Vec<schemas::Schema>>,
    topics: Option<Vec<topics::Topic>>,
    queues: Option<Vec<queues::Queue>>,
    exchanges: Option<Vec<exchanges::Exchange>>,
    bindings: Option<Vec<bindings::Binding>>,
    users: Option<Vec<users::User>>,
    acls: Option<Vec<acls::Entry>>,
}

impl Setup {
    /// Reads a setup file. The error is its first mistake.
    pub fn parse(text: &str, inputs: &dyn Inputs) -> Result<Setup> {
        let root = Node::parse(text)?.without_extensions();
        let file = root.fields(&SECTIONS)?;
        Ok(Setup {
            schemas: section(&file, "schemas", |entry| schemas::read(entry, inputs), |_| None)?,
            topics: section(&file, "topics", topics::read, |topic| Some(topic.name.clone()))?,
            queues: section(&file, "queues", queues::read, |queue| Some(queue.name.to_string()))?,
            exchanges: section(&file, "exchanges", exchanges::read, |exchange| Some(exchange.name.to_string()))?,
            bindings: section(&file, "bindings", bindings::read, |_| None)?,
            users: section(&file, "users", |entry| users::read(entry, inputs), |user| Some(user.name.clone()))?,
            acls: section(&file, "acls", acls::read, |_| None)?,
        })
    }

    /// Returns the steps that make the cluster match the file, and changes nothing.
    pub async fn plan(&self, client: &Client, options: Options) -> Result<Plan> {
        let mut planner = Planner::new(client, options, self.needed());
        let registry = schemas::plan(&mut planner, self.schemas.as_deref()).await?;
        let seeds = topics::plan(&mut planner, self.topics.as_deref(), registry).await?;
        if options.prunes && (self.exchanges.is_some() || self.queues.is_some() || self.bindings.is_some()) {
            fallbacks::keep(&mut planner, self).await?;
        }
        exchanges::plan(&mut planner, self.exchanges.as_deref()).await?;
        queues::plan(&mut planner, self.queues.as_deref()).await?;
        bindings::plan(&mut planner, self.bindings.as_deref()).await?;
        planner.plan.deletions.reverse(); // a thing goes before those that it refers to
        users::plan(&mut planner, self.users.as_deref()).await?;
        acls::plan(&mut planner, self.acls.as_deref()).await?; // their deletion may end the client's own permissions
        planner.plan.changes.extend(seeds); // last, so that new queues deliver them
        Ok(planner.plan)
    }

    /// Returns all that the file lists or refers to.
    fn needed(&self) -> Names {
        let mut names = Names::default();
        self.schemas.iter().flatten().for_each(|schema| schema.add_names(&mut names));
        self.topics.iter().flatten().for_each(|topic| topic.add_names(&mut names));
        self.queues.iter().flatten().for_each(|queue| queue.add_names(&mut names));
        self.exchanges.iter().flatten().for_each(|exchange| exchange.add_names(&mut names));
        self.bindings.iter().flatten().for_each(|binding| binding.add_names(&mut names));
        self.acls.iter().flatten().for_each(|entry| entry.add_names(&mut names));
        names
    }

    /// Executes a plan of this file, and reports each completed step. After an error, a new plan has the remaining steps.
    pub async fn execute(&self, client: &Client, plan: Plan, mut report: impl FnMut(Action, &str)) -> Result<()> {
        let (mut changes, mut rejections) = (plan.changes, Vec::new());
        while let Err(error) = plan::execute(changes, &mut report).await {
            // Another client may have made the same change since the plan. A new plan then lacks that step.
            let rejection = (error.line, error.to_string());
            if error.code.is_none() || rejections.contains(&rejection) || rejections.len() == MAX_RACES {
                return Err(error);
            }
            rejections.push(rejection);
            changes = self.plan(client, Options { prunes: false, ..plan.options }).await?.changes;
        }
        plan::execute(plan.deletions, &mut report).await
    }
}

/// Reads the entries of a section. No two of them may have the same name.
fn section<T>(
    file: &Fields<'_>,
    key: &str,
    read: impl Fn(&Node) -> Result<T>,
    name_of: impl Fn(&T) -> Option<String>,
) -> Result<Option<Vec<T>>> {
    let Some(list) = file.get(key) else { return Ok(None) };
    let (mut entries, mut lines) = (Vec::new(), BTreeMap::new());
    for node in list.items()? {
        let entry = read(node)?;
        if let Some(first) = name_of(&entry).and_then(|name| lines.insert(name, node.line)) {
            return Err(node.error(format!("line {first} has an entry with the same name; merge the two")));
        }
        entries.push(entry);
    }
    Ok(Some(entries))
}

impl SetupError {
    fn at(line: usize, reason: impl ToString) -> Self {
        SetupError { line: Some(line), reason: reason.to_string(), code: None }
    }

    /// Adds a line, unless the error has one.
    fn or_at(self, line: usize) -> Self {
        SetupError { line: self.line.or(Some(line)), ..self }
    }

    /// Returns true if a topic needs more brokers than have started.
    pub fn lacks_brokers(&self) -> bool {
        self.code == Some(model::ErrorCode::InvalidReplicationFactor)
    }
}

impl From<client::ClientError> for SetupError {
    fn from(error: client::ClientError) -> Self {
        SetupError { line: None, code: error.code(), reason: error.to_string() }
    }
}

impl From<String> for SetupError {
    fn from(reason: String) -> Self {
        SetupError { line: None, code: None, reason }
    }
}

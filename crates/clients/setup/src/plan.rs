//! The steps that make a cluster match a setup file.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use admin::Listing;
use amqp_routing::Name;
use client::Client;
use futures::future::BoxFuture;
use serde_json::Value;

use crate::Result;
use crate::sections::{Objects, queues, shown};

/// The choices for a plan.
#[derive(Clone, Copy)]
pub struct Options {
    /// True if the plan also deletes what the file neither lists nor refers to, in the sections that it has.
    pub prunes: bool,
    /// The topics that get their records.
    pub seeding: Seeding,
}

/// The topics that get the records of the file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Seeding {
    /// Those that have had no other records.
    OnlyFirst,
    /// All, because the cluster was empty a moment ago.
    Always,
}

/// Names of things of each kind.
#[derive(Clone, Default)]
pub(crate) struct Names {
    pub(crate) subjects: BTreeSet<String>,
    pub(crate) topics: BTreeSet<String>,
    pub(crate) queues: BTreeSet<Name>,
    pub(crate) exchanges: BTreeSet<Name>,
    /// Dead-letter and alternate exchanges.
    pub(crate) fallback_exchanges: BTreeSet<Name>,
    /// Exchanges that stand for all their bindings.
    pub(crate) binding_sources: BTreeSet<Name>,
    pub(crate) principals: BTreeSet<String>,
}

/// The differences between a file and a cluster.
pub struct Plan {
    pub(crate) options: Options,
    /// The steps that create and change things, in order.
    pub changes: Vec<Step>,
    /// The steps that follow them, and delete things.
    pub deletions: Vec<Step>,
    /// The parts of the file that have no effect, each with the reason.
    pub warnings: Vec<String>,
}

/// One change of the cluster.
pub struct Step {
    /// The kind of change.
    pub action: Action,
    /// Its object, such as `topic orders: 3 partitions`.
    pub what: String,
    work: BoxFuture<'static, Result<()>>,
}

/// The kind of a step. It is displayed as a verb in the imperative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Creates a thing.
    Create,
    /// Changes a thing that exists.
    Change,
    /// Writes records.
    Seed,
    /// Deletes a thing.
    Delete,
}

impl Action {
    /// Returns the verb in the past tense.
    pub fn past_tense(self) -> &'static str {
        match self {
            Action::Create => "created",
            Action::Change => "changed",
            Action::Seed => "seeded",
            Action::Delete => "deleted",
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Action::Create => "create",
            Action::Change => "change",
            Action::Seed => "seed",
            Action::Delete => "delete",
        })
    }
}

/// A plan in the making.
pub(crate) struct Planner<'a> {
    pub(crate) client: &'a Client,
    pub(crate) prunes: bool,
    /// All that the file lists or refers to, which is never pruned.
    pub(crate) needed: Names,
    /// The topics, queues and exchanges that may be missing now, and exist after the plan.
    pub(crate) created: Names,
    pub(crate) plan: Plan,
    queues: Option<Arc<Objects>>,
}

impl<'a> Planner<'a> {
    pub(crate) fn new(client: &'a Client, options: Options, needed: Names) -> Self {
        let plan = Plan { options, changes: Vec::new(), deletions: Vec::new(), warnings: Vec::new() };
        Planner { client, prunes: options.prunes, needed, created: Names::default(), plan, queues: None }
    }

    /// Returns the existing queues of all protocols except Kafka's. They are fetched once.
    pub(crate) async fn queues(&mut self) -> Result<Arc<Objects>> {
        if self.queues.is_none() {
            self.queues = Some(Arc::new(queues::fetch(self.client).await?));
        }
        Ok(self.queues.clone().unwrap_or_default())
    }

    /// Returns a step for the entry at a line.
    pub(crate) fn step<F>(&self, line: usize, action: Action, what: String, work: impl FnOnce(Client) -> F) -> Step
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        let work = work(self.client.clone());
        Step { action, what, work: Box::pin(async move { work.await.map_err(|error| error.or_at(line)) }) }
    }

    /// Adds a step for the entry at a line.
    pub(crate) fn add<F>(&mut self, line: usize, action: Action, what: String, work: impl FnOnce(Client) -> F)
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        let step = self.step(line, action, what, work);
        self.plan.changes.push(step);
    }

    /// Adds the deletion of something that the file does not list, if the plan prunes.
    pub(crate) fn prune<F>(&mut self, what: String, work: impl FnOnce(Client) -> F)
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        if self.prunes {
            self.plan.deletions.push(Step { action: Action::Delete, what, work: Box::pin(work(self.client.clone())) });
        }
    }

    /// Like [`prune`](Self::prune), for a queue or an exchange. An earlier deletion may take it along.
    pub(crate) fn prune_named(&mut self, kind: &str, listing: &Listing, name: Name) {
        let (what, list) = (format!("{kind} {name}"), listing.name);
        self.prune(format!("{kind} {}", shown(&name)), |client| async move {
            match admin::delete_object(&client, &what, &[list, &name.vhost, &name.name]).await {
                Err(error) if error.code() == Some(model::ErrorCode::UnknownTopicOrPartition) => Ok(()),
                deleted => Ok(deleted?),
            }
        });
    }

    /// Adds the declaration of an exchange, a queue or a binding, which is an item of a RabbitMQ definitions file.
    pub(crate) fn declare(&mut self, line: usize, what: String, listing: &Listing, item: Value) {
        let (file, verb) = (serde_json::json!({ listing.name: [item] }), format!("creating the {what}"));
        self.add(line, Action::Create, what, |client| async move {
            Ok(admin::manage(&client, &verb, "POST", &["definitions"], &file).await?)
        });
    }
}

pub(crate) async fn execute(steps: Vec<Step>, report: &mut impl FnMut(Action, &str)) -> Result<()> {
    for Step { action, what, work } in steps {
        work.await?;
        report(action, &what);
    }
    Ok(())
}

/// Returns the names, with all that they refer to, directly or not.
pub(crate) fn with_referenced<T: Ord>(mut names: Vec<T>, references: impl Fn(&T) -> Vec<T>) -> BTreeSet<T> {
    let mut all = BTreeSet::new();
    while let Some(name) = names.pop() {
        if !all.contains(&name) {
            names.extend(references(&name));
            all.insert(name);
        }
    }
    all
}

/// Formats a number with its noun, such as `3 records`.
pub(crate) fn count(number: impl ToString, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

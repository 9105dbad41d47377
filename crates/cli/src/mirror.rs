//! `tidelog mirror`: copies topics from another cluster, with their offsets.

mod create;
mod promote;
mod rollback;
mod status;
mod verify;

use std::error::Error;

use clap::{Args, Subcommand};
use client::Client;
use mirror_api::{Flag, Request, Response, TopicPlan};
use serde_json::json;

use super::Failure;
use super::confirm::Confirm;
use super::connect::Connect;
use super::deletion::{IfExists, NotDeleted};
use super::output::Output;

/// The subcommands of `tidelog mirror`.
#[derive(Subcommand)]
pub enum Mirror {
    /// Check a source cluster, and start copying its topics
    Create(create::Create),
    /// Change what a mirror copies, its rate limit, or its connection
    Alter(create::Alter),
    /// Show the lag and the problems of one mirror, or of all; the exit code is 1 if there are problems
    #[command(alias = "list", alias = "describe")]
    Status(status::Status),
    /// Compare the copies with the source, batch by batch
    Verify(verify::Verify),
    /// Stop copying for now
    Pause(Selected),
    /// Continue copying, and retry stopped partitions
    Resume(Resume),
    /// Wait until the source is quiet and copied, and open topics for writes
    Promote(promote::Promote),
    /// Undo a promotion: write the new records and the groups' offsets to the source, and copy the topics again
    Rollback(rollback::Rollback),
    /// Drop the copies of topics, and copy them again from the start
    Resync(Resync),
    /// Delete a mirror and its credentials; promoted topics stay
    Delete(Delete),
}

/// A mirror, and some of its topics.
#[derive(Args)]
pub struct Selected {
    /// Name of the mirror
    name: String,
    /// Only these topics: names or regular expressions, separated by commas
    #[arg(long = "topic", value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// The risks of a plan that the user accepts.
#[derive(Args)]
struct Accepts {
    /// Continue if the plan may lose records, or let a group skip some
    #[arg(long)]
    accept_loss: bool,
    /// Continue if the plan may write records twice, or let a group read some again
    #[arg(long)]
    accept_duplicates: bool,
}

impl Accepts {
    fn flags(&self, force: bool) -> Vec<Flag> {
        let flags = Flag::ALL.into_iter().zip([force, self.accept_loss, self.accept_duplicates]);
        flags.filter_map(|(flag, is_given)| is_given.then_some(flag)).collect()
    }
}

/// Arguments of `tidelog mirror resume`.
#[derive(Args)]
pub struct Resume {
    /// Let stopped partitions skip what the source has deleted, until they have caught up
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    selected: Selected,
}

/// Arguments of `tidelog mirror resync`.
#[derive(Args)]
#[command(mut_arg("topics", |topics| topics.required(true)))]
pub struct Resync {
    /// Only check both sides, and print the plan
    #[arg(long)]
    dry_run: bool,
    /// Also drop topics that a group or a queue reads, and promoted ones
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    accepts: Accepts,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    selected: Selected,
}

/// Arguments of `tidelog mirror delete`.
#[derive(Args)]
pub struct Delete {
    /// Name of the mirror
    name: String,
    /// Also delete this cluster's copies of the topics that are not promoted
    #[arg(long)]
    delete_topics: bool,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Mirror {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Mirror::Create(create) => create.connect.run(|client| create.run(client)),
            Mirror::Alter(alter) => alter.connect.run(|client| alter.run(client)),
            Mirror::Status(status) => status.connect.run(|client| status.run(client)),
            Mirror::Verify(verify) => verify.selected.connect.run(|client| verify.run(client)),
            Mirror::Promote(promote) => promote.selected.connect.run(|client| promote.run(client)),
            Mirror::Rollback(rollback) => rollback.selected.connect.run(|client| rollback.run(client)),
            Mirror::Resync(resync) => resync.selected.connect.run(|client| resync.run(client)),
            Mirror::Pause(selected) => {
                let request = Request::Pause { name: selected.name.clone(), topics: selected.topics.clone() };
                selected.connect.run(|client| selected.change(client, request, "paused"))
            }
            Mirror::Resume(Resume { accept_loss, selected }) => {
                let request =
                    Request::Resume { name: selected.name.clone(), topics: selected.topics.clone(), accept_loss };
                selected.connect.run(|client| selected.change(client, request, "resumed"))
            }
            Mirror::Delete(delete) => delete.connect.run(|client| delete.run(client)),
        }
    }
}

impl Selected {
    async fn change(&self, client: Client, request: Request, verb: &str) -> Result<(), Failure> {
        client.mirror(&request).await?;
        let what = if self.topics.is_empty() { self.name.clone() } else { self.topics.join(", ") };
        let mut report = self.output.step_report();
        report.step(&format!("{verb} {what}"), json!({ "mirror": self.name, "topics": self.topics, verb: true }))?;
        report.end(Ok(()))
    }
}

impl Resync {
    async fn run(&self, client: Client) -> Result<(), Failure> {
        let Selected { name, topics, output, .. } = &self.selected;
        let accepts = self.accepts.flags(self.force);
        let request = mirror_api::Resync {
            name: name.clone(),
            topics: topics.clone(),
            force: self.force,
            accepts: Some(accepts.clone()),
        };
        let response = client.mirror(&Request::PlanResync(request.clone())).await?;
        let Response::Planned(mut plans) = response else { return Err(unexpected(&response)) };
        for TopicPlan { topic, risks, .. } in &mut plans {
            risks.extend(mirror_api::plan(topic, &[], &admin::share_groups_of(&client, topic).await?).risks);
        }
        check_plans(plans.iter(), &accepts).map_err(|(_, refusal)| refusal)?;
        if !self.dry_run {
            let names = topics.join(", ");
            self.confirm
                .ask(&format!("This replaces the records and the committed offsets of {names} by the source's"))?;
            client.mirror(&Request::Resync(request)).await?;
        }
        let mut report = output.step_report();
        for plan @ TopicPlan { topic, .. } in &plans {
            let line = format!("{} {topic} again", if self.dry_run { "would copy" } else { "copying" });
            report.step(&line, json!({ "topic": topic, "resynced": !self.dry_run, "plan": plan.lines(&accepts) }))?;
        }
        report.end(Ok(()))
    }
}

impl Delete {
    async fn run(&self, client: Client) -> Result<(), Failure> {
        let name = &self.name;
        if self.delete_topics {
            self.confirm.ask(&format!("This deletes the mirror {name}, and its topics that are not promoted"))?;
        }
        let delete = async |name: &str| {
            let request = Request::Delete { name: name.to_owned(), delete_topics: self.delete_topics };
            let Err(err) = client.mirror(&request).await else { return Ok(()) };
            Err(NotDeleted::new(client.mirrors(None).await.is_ok_and(|all| all.iter().all(|it| it.name != name)), err))
        };
        self.if_exists.delete_each(self.output, "mirror", std::slice::from_ref(name), delete).await
    }
}

/// Prints plans. Returns the risks that are not accepted as an error, with the first topic that has one.
fn check_plans<'a>(plans: impl Iterator<Item = &'a TopicPlan>, accepts: &[Flag]) -> Result<(), (&'a str, String)> {
    let plans = plans.inspect(|plan| warn(&plan.lines(accepts)));
    let (topics, refusals): (Vec<&str>, Vec<String>) =
        plans.filter_map(|plan| Some((plan.topic.as_str(), plan.check(accepts).err()?))).unzip();
    topics.first().map_or(Ok(()), |topic| Err((topic, refusals.join("\n"))))
}

/// Returns the status of one mirror.
async fn describe(client: &Client, name: &str) -> Result<mirror_api::Status, Failure> {
    client.mirrors(Some(name)).await?.pop().ok_or_else(|| unexpected(&Response::Done))
}

/// Like [`describe`], after a search for new topics and partitions at the source.
async fn describe_with_source(client: &Client, name: &str) -> Result<mirror_api::Status, Failure> {
    match client.mirror(&Request::Status { name: Some(name.to_owned()), checks_source: true }).await? {
        Response::Status(mut mirrors) if mirrors.len() == 1 => Ok(mirrors.remove(0)),
        other => Err(unexpected(&other)),
    }
}

fn unexpected(response: &Response) -> Failure {
    format!("the broker's response does not fit the request: {response:?}").into()
}

/// Prints lines on standard error. They may quote the source, which must not control the terminal.
fn warn(lines: &[String]) {
    lines.iter().for_each(|line| eprintln!("tidelog: {}", line.replace(char::is_control, "\u{fffd}")));
}

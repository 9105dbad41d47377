//! Printing records as a member of a consumer group.

use std::collections::BTreeMap;

use client::{Client, Member, MemberOptions, Readers, Topic, TopicPartition};
use tokio::sync::watch;

use super::print::{Halt, Printer};
use super::{Consume, Offsets, by_partition, print, queue};
use crate::output::print_if_terminal;

/// The reason why this member stopped reading its assigned partitions.
enum AssignmentEnd {
    /// The group assigns its partitions again. The member must join again to get its new ones.
    Rebalance,
    /// All requested records are printed, or the command must end.
    Done,
}

/// The offsets at which this member starts and stops in its assigned partitions.
#[derive(Default)]
struct Assignment {
    topics: Vec<(Topic, BTreeMap<i32, i64>)>,
    ends: Offsets,
    /// The start offsets to commit. A queue needs none.
    first_commit: Offsets,
}

impl Consume {
    /// Prints records until the end, and then leaves the group.
    pub(super) async fn print_as_member(
        &self,
        client: Client,
        group: &str,
        mut stopping: watch::Receiver<bool>,
    ) -> Result<(), Halt> {
        for topic in &self.topics {
            // Fails on an unknown topic before the member joins the group.
            client.topic(topic).await?;
        }
        let mut member = Member::new(client.clone(), group, self.topics.clone(), MemberOptions::default());
        let printed = self.read_assignments(&client, group, &mut member, &mut stopping).await;
        let left = member.leave().await;
        printed?;
        Ok(left?)
    }

    /// Joins the group, and reads the assigned partitions. Does it again after each rebalance.
    async fn read_assignments(
        &self,
        client: &Client,
        group: &str,
        member: &mut Member,
        stopping: &mut watch::Receiver<bool>,
    ) -> Result<(), Halt> {
        let mut printer = self.printer(client);
        while !printer.is_done() {
            let assigned = tokio::select! {
                biased;
                () = stop_requested(stopping) => return Ok(()),
                assigned = member.join() => assigned?,
            };
            print_if_terminal(&format!("this member of group {group} reads {}", describe_assignment(&assigned)));
            printer.clear_printed();
            let Assignment { topics, ends, first_commit } = tokio::select! {
                biased;
                () = stop_requested(stopping) => return Ok(()),
                positions = self.positions(client, group, &assigned) => positions?,
            };
            // Commit the start offsets before any record arrives. Otherwise the next run might start at a later log end
            // and skip records.
            if !member.commit(&first_commit).await? {
                continue; // the group has removed this member, which joins again
            }
            if let AssignmentEnd::Done =
                self.read_assignment(client, member, topics, &ends, &mut printer, stopping).await?
            {
                break;
            }
        }
        Ok(())
    }

    /// Returns the positions in the assigned partitions, and the end offsets. A position is the group's committed
    /// offset, or the requested start.
    async fn positions(&self, client: &Client, group: &str, assigned: &[TopicPartition]) -> Result<Assignment, Halt> {
        let mut assignment = Assignment::default();
        for (name, partitions) in by_topic(assigned) {
            let topic = client.topic(name).await?;
            let (positions, ends) = if self.queues.contains(&topic.name) {
                // A queue delivers its unfinished records from any position before them.
                queue::start_and_end(client, &topic, &partitions).await?
            } else {
                let committed = client.stable_offsets(group, name, &partitions).await?;
                let (mut positions, ends) = self.start_and_end(client, &topic, &partitions).await?;
                positions.extend(committed);
                assignment.first_commit.extend(by_partition(&topic, &positions));
                (positions, ends)
            };
            assignment.ends.extend(ends);
            assignment.topics.push((topic, positions));
        }
        Ok(assignment)
    }

    /// Prints records until the next rebalance, and commits the printed ones.
    async fn read_assignment(
        &self,
        client: &Client,
        member: &mut Member,
        topics: Vec<(Topic, BTreeMap<i32, i64>)>,
        ends: &Offsets,
        printer: &mut Printer<'_>,
        stopping: &mut watch::Receiver<bool>,
    ) -> Result<AssignmentEnd, Halt> {
        let mut at: Offsets = topics.iter().flat_map(|(topic, positions)| by_partition(topic, positions)).collect();
        let mut readers = Readers::start(client, topics, self.reader_options());
        while !printer.is_done() && !self.has_reached(&at, ends) {
            let fetched = tokio::select! {
                biased;
                () = stop_requested(stopping) => return Ok(AssignmentEnd::Done),
                rebalance = member.rebalance() => return Ok(rebalance.map(|()| AssignmentEnd::Rebalance)?),
                fetched = self.within_wait(readers.next()) => fetched?,
            };
            print(printer, &fetched, ends).await?;
            at.extend(printer.printed().clone());
            if !member.commit(printer.printed()).await? {
                return Ok(AssignmentEnd::Rebalance);
            }
        }
        Ok(AssignmentEnd::Done)
    }
}

/// Waits until the command must end.
async fn stop_requested(stopping: &mut watch::Receiver<bool>) {
    // The sender lives as long as the command.
    drop(stopping.wait_for(|stopping| *stopping).await);
}

fn by_topic(assigned: &[TopicPartition]) -> BTreeMap<&str, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in assigned {
        topics.entry(topic).or_default().push(*partition);
    }
    topics
}

fn describe_assignment(assigned: &[TopicPartition]) -> String {
    let topic = |(topic, partitions): (&str, Vec<i32>)| {
        let partitions: Vec<String> = partitions.iter().map(i32::to_string).collect();
        format!("{topic} {}", partitions.join(","))
    };
    let topics: Vec<String> = by_topic(assigned).into_iter().map(topic).collect();
    if topics.is_empty() { "nothing, because other members have all partitions".to_owned() } else { topics.join("; ") }
}

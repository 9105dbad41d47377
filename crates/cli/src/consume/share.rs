//! Printing records as a member of a share group.

use client::{Client, ShareMember};
use tokio::sync::watch;

use super::print::Halt;
use super::{Consume, Offsets, print};
use crate::output::print_if_terminal;

impl Consume {
    /// Prints records, and acknowledges those that are printed.
    pub(super) async fn print_shared(
        &self,
        client: Client,
        group: &str,
        mut stopping: watch::Receiver<bool>,
    ) -> Result<(), Halt> {
        let mut topics = Vec::new();
        for topic in &self.topics {
            topics.push(client.topic(topic).await?);
        }
        print_if_terminal(&format!(
            "waiting for records of {} as a member of the share group {group}",
            self.topics.join(", ")
        ));
        let mut member = ShareMember::new(client.clone(), group, topics);
        let printed = tokio::select! {
            biased;
            _ = stopping.wait_for(|stopping| *stopping) => Ok(()),
            printed = self.print_until_done(&client, &mut member) => printed,
        };
        let left = member.leave().await;
        printed?;
        Ok(left?)
    }

    async fn print_until_done(&self, client: &Client, member: &mut ShareMember) -> Result<(), Halt> {
        let mut printer = self.printer(client);
        while !printer.is_done() {
            let next = async {
                loop {
                    let fetched = member.next().await?;
                    if self.no_follow || !fetched.is_empty() {
                        return Ok(fetched);
                    }
                }
            };
            let fetched = self.within_wait(next).await?;
            if self.no_follow && fetched.is_empty() {
                break;
            }
            // An old offset would acknowledge a record that was delivered again, but is not printed yet.
            printer.clear_printed();
            let printed = print(&mut printer, &fetched, &Offsets::new()).await;
            let next = printer.printed().clone();
            // Records beyond --count are not printed, so other members get them.
            member.finish(|topic, partition, offset| {
                next.get(&(topic.to_owned(), partition)).is_some_and(|next| offset < *next)
            });
            match printed {
                Ok(()) | Err(Halt::Done) => {}
                failed => return failed,
            }
        }
        Ok(())
    }
}

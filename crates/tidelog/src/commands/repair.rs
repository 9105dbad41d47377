//! `tidelog repair`: shows and repairs the corrupt shards of a data directory, while no broker runs on it.

use std::error::Error;

use admin::print_moment;
use broker::{Env, Finding};
use clap::Args;
use cli::output::{Output, Table};

use crate::serve::Settings;

/// Arguments of `tidelog repair`.
#[derive(Args)]
pub(crate) struct Repair {
    /// Remove unreadable entries and all later entries of their shard, and let waiting replicas continue with their
    /// local data; without this flag nothing is removed
    #[arg(long)]
    accept_loss: bool,
    /// Ids of brokers whose disks are permanently lost, separated by commas. Shows what the cluster may lose without them; with
    /// --accept-loss, it continues from the surviving replicas. Stop all surviving brokers first, and run this on each
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    lost_brokers: Vec<i32>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    settings: Settings,
}

impl Repair {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        let config = self.settings.load()?;
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let lost_brokers = self.lost_brokers.iter().copied().collect();
        let findings = runtime.block_on(broker::repair(&config, Env::real(), &lost_brokers, self.accept_loss))?;
        if findings.is_empty() {
            let majorities =
                if lost_brokers.is_empty() { "" } else { ", and no Raft group needs this broker to take over" };
            eprintln!("no shard is corrupt{majorities}");
            eprintln!(
                "segments were not read: the running broker checks them, and `tidelog cluster status` names any damage"
            );
        }
        // "Kept below" is the offset after the last record that stays. Scripts read the headings, so they can't change.
        let headings = ["shard", "topic", "partition", "kept below", "records lost"];
        let mut lost = Table::new("partitions", &headings);
        let (mut repairable, mut beyond_repair) = (0, 0);
        for finding in &findings {
            match finding {
                Finding::BeyondRepair(reason) => {
                    beyond_repair += 1;
                    eprintln!("{reason}");
                }
                Finding::Distrusted { group, reason } => {
                    repairable += 1;
                    eprintln!(
                        "{group}: this replica waits for the others, because it may lack records that it acknowledged: \
                         {reason}; if they never come back, --accept-loss lets it continue without those records"
                    );
                }
                Finding::Conflict { group } => {
                    repairable += 1;
                    let choice = if lost_brokers.is_empty() {
                        "--accept-loss discards them, and the broker copies the others' instead; to keep them, see \
                         \"Replicas that conflict\" in docs/clusters.md"
                    } else {
                        "they are kept"
                    };
                    eprintln!(
                        "{group}: this replica has acknowledged entries that the other brokers have lost; {choice}"
                    );
                }
                Finding::NoMajority { group, survivors, newest } => {
                    repairable += 1;
                    let ids: Vec<String> = survivors.iter().map(|member| member.broker.to_string()).collect();
                    let at_risk = match newest {
                        Some((0, _)) => "its records, if it had any".to_owned(),
                        Some((time_ms, _)) => format!("records written after {}", print_moment(*time_ms)),
                        None => "changes to topics, users and settings that this broker has missed".to_owned(),
                    };
                    eprintln!(
                        "{group}: no majority; it can continue on broker {}, and may lose {at_risk}",
                        ids.join(", ")
                    );
                    let partitions = newest.iter().flat_map(|(_, partitions)| partitions);
                    // The internal topics have a hundred partitions, and most of them are unused.
                    for partition in partitions.filter(|it| it.kept_below > 0 || !it.topic.starts_with("__")) {
                        let (topic, unknown) = (partition.topic.to_string(), serde_json::Value::Null);
                        let (index, end) = (partition.partition.into(), partition.kept_below.into());
                        lost.row([group.to_string().into(), topic.into(), index, end, unknown]);
                    }
                }
                Finding::Loss(loss) => {
                    repairable += 1;
                    let (unreadable, readable) = (loss.unreadable_entries, loss.readable_entries);
                    eprintln!("{}: {}", loss.group, loss.corruption);
                    eprintln!(
                        "{}: {unreadable} entries can't be read, and may hold records of any partition of this shard; \
                         --accept-loss removes them, and {readable} entries after them",
                        loss.group
                    );
                    for partition in &loss.partitions {
                        lost.row([
                            loss.group.to_string().into(),
                            partition.topic.to_string().into(),
                            partition.partition.into(),
                            partition.kept_below.into(),
                            partition.known_records.into(),
                        ]);
                    }
                }
            }
        }
        self.output.print_table(&lost)?;
        if findings.iter().any(|finding| matches!(finding, Finding::Loss(_))) {
            eprintln!("in a cluster, these records are lost only if no other replica has them");
        }
        if !lost_brokers.is_empty() && repairable > 0 {
            eprintln!(
                "partitions that were only on the lost brokers are not listed: `tidelog cluster status` names them later"
            );
        }
        match (beyond_repair, repairable) {
            (0, 0) => Ok(()),
            (0, _) if self.accept_loss && !lost_brokers.is_empty() => {
                eprintln!(
                    "start this broker once all survivors are repaired, and the lost ones with empty data directories; \
                     never start their old directories again"
                );
                Ok(())
            }
            (0, _) if !lost_brokers.is_empty() => Err("nothing was changed: add --accept-loss to continue".into()),
            (0, _) if self.accept_loss => {
                eprintln!("the broker can be started");
                Ok(())
            }
            (0, _) => Err("nothing was removed: restore the whole data directory from a backup, start the brokers \
                     that a replica waits for, or accept the loss with --accept-loss"
                .into()),
            (_, 1..) if self.accept_loss => {
                Err(format!("{beyond_repair} of the Raft groups can't be repaired; all other problems are repaired")
                    .into())
            }
            _ => Err(format!("{beyond_repair} of the Raft groups can't be repaired").into()),
        }
    }
}

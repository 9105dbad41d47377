//! `tidelog remote`: what is in a bucket, and if it can be restored. It reads the bucket itself, so it needs no broker.

use std::error::Error;
use std::path::PathBuf;

use admin::{print_moment, print_size};
use backup::{BrokerState, Verified};
use broker::Env;
use bucket::Bucket;
use clap::{Args, Subcommand};
use cli::output::{Details, Output, Table};

use crate::transfer_progress::TransferProgress;

/// The commands about a bucket.
#[derive(Subcommand)]
pub(crate) enum Remote {
    /// Show the backups of brokers and the tiered segments in a bucket
    Status(Listing),
    /// Read the newest state of each backup and all tiered segments, and compare them with their checksums
    Verify(BucketArguments),
    /// Show which keys the objects in a bucket are encrypted with
    Keys(Listing),
}

/// Arguments of the commands that print tables.
#[derive(Args)]
pub(crate) struct Listing {
    #[command(flatten)]
    bucket: BucketArguments,
    #[command(flatten)]
    output: Output,
}

/// The arguments that specify a bucket.
#[derive(Args)]
pub(crate) struct BucketArguments {
    /// The bucket, as in remote.storage.url: s3://bucket/prefix
    url: String,
    /// File with the keys of an encrypted bucket, as in remote.storage.key.file
    #[arg(long, value_name = "PATH")]
    key_file: Option<PathBuf>,
}

impl Remote {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Remote::Status(listing) => status(listing),
            Remote::Verify(bucket) => verify(&bucket),
            Remote::Keys(listing) => keys(listing),
        }
    }
}

impl BucketArguments {
    fn open(&self) -> Result<Bucket, Box<dyn Error>> {
        let bucket = broker::open_bucket(&self.url, self.key_file.as_deref(), &Env::real())?;
        bucket.set_read_only("this command only reads");
        Ok(bucket)
    }
}

fn status(Listing { bucket, output }: Listing) -> Result<(), Box<dyn Error>> {
    let survey = backup::survey(&bucket.open()?, Env::real().clock.now_ms())?;
    if survey.brokers.is_empty() && survey.topics.is_empty() {
        eprintln!("{} has no backup and no tiered segments", bucket.url);
    }
    // Scripts read the headings, so they can't change.
    let headings = ["broker", "copied up to", "back to", "state", "objects", "bytes", "last heartbeat"];
    let mut brokers = Table::new("brokers", &headings);
    for broker in &survey.brokers {
        let state = match broker.state {
            BrokerState::Running => "running",
            BrokerState::Stopped => "stopped",
            BrokerState::Unresponsive => "unresponsive",
        };
        brokers.row([
            broker.node.into(),
            broker.restorable_ms.map(|(_, newest_ms)| print_moment(newest_ms)).into(),
            broker.restorable_ms.map(|(oldest_ms, _)| print_moment(oldest_ms)).into(),
            state.into(),
            broker.objects.count.into(),
            broker.objects.bytes.into(),
            broker.heartbeat_ms.map(print_moment).into(),
        ]);
        broker.problems.iter().for_each(|problem| eprintln!("broker {}: {problem}", broker.node));
    }
    let mut topics = Table::new("topics", &["topic", "segments", "bytes"]);
    for (topic, objects) in &survey.topics {
        topics.row([topic.clone().into(), objects.count.into(), objects.bytes.into()]);
    }
    let mut details = Details::new();
    details.field("bucket", bucket.url);
    Ok(output.print_details(&details, [&brokers, &topics])?)
}

fn verify(bucket: &BucketArguments) -> Result<(), Box<dyn Error>> {
    let progress = TransferProgress::new("verified");
    let verified = backup::verify(&bucket.open()?, &mut |bytes| progress.set(bytes, None));
    progress.finish();
    let Verified { read, restorable_ms, has_backups, problems } = verified?;
    let size = print_size(read.bytes.try_into().unwrap_or(i64::MAX));
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    match (problems.len(), has_backups) {
        (0, false) if read.count == 0 => {
            return Err(format!("{} has no backup and no tiered segments; check the URL", bucket.url).into());
        }
        (0, false) => println!(
            "{} tiered segments match their checksums, {size}\nthere is no backup, so only the brokers know if any are \
             missing: see `tidelog cluster status`",
            read.count
        ),
        // Scripts may look for these words.
        (0, true) => println!("all is well: {} objects, {size}", read.count),
        (1, _) => return Err(format!("1 part is corrupt or missing, of {size}").into()),
        (count, _) => return Err(format!("{count} parts are corrupt or missing, of {size}").into()),
    }
    for (node, time_ms) in restorable_ms {
        println!("broker {node} can be restored up to {}", print_moment(time_ms));
    }
    Ok(())
}

fn keys(Listing { bucket, output }: Listing) -> Result<(), Box<dyn Error>> {
    let bucket = bucket.open()?;
    let (mut in_use, in_file) = (backup::keys_in_use(&bucket)?, bucket.keys().ids());
    for key in &in_file {
        in_use.entry(Some(*key)).or_default();
    }
    let mut table = Table::new("keys", &["key", "in key file", "objects", "bytes"]);
    for (key, objects) in in_use {
        let position = key.map(|key| match in_file.iter().position(|known| *known == key) {
            Some(index) => format!("key {}", index + 1),
            None => "missing".to_owned(),
        });
        let key = key.map_or_else(|| "none".to_owned(), |key| key.to_string());
        table.row([key.into(), position.into(), objects.count.into(), objects.bytes.into()]);
    }
    Ok(output.print_table(&table)?)
}

//! `tidelog remote`: what is in a bucket, and if it is whole. It reads the bucket itself, so it needs no broker.

use std::error::Error;
use std::path::PathBuf;

use admin::{print_moment, print_size};
use broker::Env;
use clap::{Args, Subcommand};

use super::output::{Facts, Output, Table};

/// The commands about a bucket.
#[derive(Subcommand)]
pub(crate) enum Remote {
    /// Show the backups of brokers and the old segments in a bucket
    Status(Status),
    /// Read everything in a bucket, and compare it with its checksums
    Verify(Verify),
}

/// Arguments of `tidelog remote status`.
#[derive(Args)]
pub(crate) struct Status {
    #[command(flatten)]
    bucket: BucketArguments,
    #[command(flatten)]
    output: Output,
}

/// Arguments of `tidelog remote verify`.
#[derive(Args)]
pub(crate) struct Verify {
    #[command(flatten)]
    bucket: BucketArguments,
}

/// The arguments that name a bucket.
#[derive(Args)]
struct BucketArguments {
    /// The bucket, as in remote.storage.url: s3://bucket/prefix
    url: String,
    /// File with the keys of an encrypted bucket, as in remote.storage.key.file
    #[arg(long, value_name = "PATH")]
    key_file: Option<PathBuf>,
}

impl Remote {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Remote::Status(status) => status.run(),
            Remote::Verify(verify) => verify.run(),
        }
    }
}

impl Status {
    fn run(self) -> Result<(), Box<dyn Error>> {
        let BucketArguments { url, key_file } = self.bucket;
        let survey = broker::survey(&broker::open_bucket(&url, key_file.as_deref(), &Env::real())?)?;
        if survey.brokers.is_empty() && survey.topics.is_empty() {
            eprintln!("{url} has nothing of Tidelog");
        }
        // Scripts read the headings, so they can't change.
        let mut brokers = Table::new("brokers", &["broker", "copied up to", "back to", "state", "objects", "bytes"]);
        for broker in &survey.brokers {
            brokers.row([
                broker.node.into(),
                print_moment(broker.copied_ms).into(),
                print_moment(broker.oldest_ms).into(),
                if broker.is_stopped { "stopped" } else { "running" }.into(),
                broker.objects.count.into(),
                broker.objects.bytes.into(),
            ]);
        }
        let mut topics = Table::new("topics", &["topic", "segments", "bytes"]);
        for (topic, objects) in &survey.topics {
            topics.row([topic.clone().into(), objects.count.into(), objects.bytes.into()]);
        }
        let mut facts = Facts::new();
        facts.fact("bucket", url);
        Ok(self.output.print_facts(&facts, [&brokers, &topics])?)
    }
}

impl Verify {
    fn run(self) -> Result<(), Box<dyn Error>> {
        let BucketArguments { url, key_file } = self.bucket;
        let mut damaged = 0;
        let read = broker::verify(&broker::open_bucket(&url, key_file.as_deref(), &Env::real())?, |line| {
            damaged += 1;
            eprintln!("{line}");
        })?;
        let size = print_size(read.bytes.try_into().unwrap_or(i64::MAX));
        match damaged {
            0 => println!("all is well: {} objects, {size}", read.count),
            _ => return Err(format!("{damaged} parts are damaged or missing, of {size}").into()),
        }
        Ok(())
    }
}

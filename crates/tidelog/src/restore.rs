//! `tidelog serve --restore`: its arguments, and what it prints.

use std::error::Error;
use std::sync::Arc;
use std::time::Instant;

use admin::{parse_moment, print_moment};
use broker::{Env, RestoreEvent, RestoreOptions, Restored};
use clap::Args;
use config::BrokerConfig;
use jiff::tz::TimeZone;

use crate::transfer_progress::TransferProgress;

/// The arguments of a restore.
#[derive(Args)]
pub(crate) struct Restore {
    /// Fill an empty data directory from the backup in this bucket, if there is one, and use the bucket as
    /// remote.storage.url
    #[arg(long, value_name = "URL")]
    restore: Option<String>,
    /// With --restore, restore the data as of this time: 10m (ago), 2026-05-01T12:30, ms since 1970
    #[arg(long, value_name = "TIME", requires = "restore")]
    until: Option<String>,
    /// With --restore, restore a copy that never changes the bucket, while the real broker runs
    #[arg(long, requires = "restore")]
    drill: bool,
    /// With --restore, restore what is left, even if objects are missing or corrupt
    #[arg(long, requires = "restore")]
    accept_loss: bool,
}

impl Restore {
    /// Returns the URL of the bucket, if a restore is requested.
    pub(crate) fn url(&self) -> Option<&str> {
        self.restore.as_deref()
    }

    /// Fills an empty data directory, if a restore is requested.
    pub(crate) async fn run(&self, config: &BrokerConfig) -> Result<(), Box<dyn Error>> {
        let Some(url) = self.url() else { return Ok(()) };
        let (env, started, dir) = (Env::real(), Instant::now(), config.data_dir());
        let parse = |time| parse_moment(time, env.clock.now_ms(), &TimeZone::system());
        let until_ms = self.until.as_deref().map(parse).transpose()?;
        let options = RestoreOptions { until_ms, is_drill: self.drill, accept_loss: self.accept_loss };
        let progress = Arc::new(TransferProgress::new("restored"));
        let shown = progress.clone();
        let report = move |event: RestoreEvent<'_>| match event {
            RestoreEvent::Message(line) => shown.print(line),
            RestoreEvent::Progress(done, total) => shown.set(done, Some(total)),
        };
        let restored = broker::restore(config, &env, options, Arc::new(report)).await;
        let mebibytes = progress.finish() >> 20;
        match restored? {
            Restored::HasData if until_ms.is_some() => eprintln!(
                "tidelog: --until has no effect, because {} has data; to go back in time, restore into an empty --data-dir",
                dir.display()
            ),
            Restored::HasData => tracing::info!("--restore has nothing to do: {} has data", dir.display()),
            Restored::NoBackup => {
                eprintln!("tidelog: {url} has no backup of broker {}: starting empty", config.node_id())
            }
            Restored::Done { time_ms, losses } => {
                losses.iter().for_each(|loss| eprintln!("tidelog: accepted the loss: {loss}"));
                let (time, seconds) = (print_moment(time_ms), started.elapsed().as_secs_f64());
                eprintln!("tidelog: restored from {url} as of {time}: {mebibytes} MiB in {seconds:.1} s");
            }
        }
        Ok(())
    }
}

//! Prints the log of the simulated brokers and clients.

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::prelude::*;

use super::run::elapsed;

/// Prints the log of all later runs, with times in simulated seconds. `RUST_LOG` changes its levels.
pub fn print_log() {
    let usual = || Targets::new().with_default(LevelFilter::INFO).with_target("openraft", LevelFilter::WARN);
    let from_env = std::env::var("RUST_LOG").ok().and_then(|filter| filter.parse().ok());
    let timer: fn(&mut Writer<'_>) -> std::fmt::Result = |out| write!(out, "{:>9.3}", elapsed().as_secs_f64());
    let lines = tracing_subscriber::fmt::layer().with_timer(timer);
    tracing_subscriber::registry().with(lines.with_filter(from_env.unwrap_or_else(usual))).try_init().ok();
}

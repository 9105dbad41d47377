//! The background work of a broker, which no request starts.
//!
//! | module | job |
//! |---|---|
//! | `reconcile` | opens, closes and configures the shards' partitions to match the cluster image |
//! | `checkpoints` | takes checkpoints, so that the journal can free old entries |
//! | `retention` | advances log start offsets past old records |
//! | `shard_clocks` | keeps a shard's clock running after it was set ahead |
//! | `compaction`, `compactions` | compacts logs; tracks running and failed compactions |
//! | `tiering`, `upload`, `uploads` | moves old segments to the bucket; one upload; upload bytes and last failure |
//! | `backups` | uploads the newest data to the bucket |
//! | `bucket_check` | checks the backup and the tiered segments, and uploads again what is lost |
//! | `backup_state`, `bucket_state` | the state of `backups`; the state of `tiering` and `bucket_check` |
//! | `lost_segments` | replaces tiered segments whose loss was accepted |
//! | `orphans` | after a restore, finds tiered segments that the restored state does not know |
//! | `scrub`, `scrub_progress` | periodically reads the whole disk, and repairs corruption; its saved progress |
//! | `deleted_topics` | removes what groups have stored about deleted topics |
//! | `disk_space` | measures the free space on the disk |
//! | `missing_files` | reports partition directories that were removed |
//! | `unreadable_files` | looks for files that the broker may not read |

pub(crate) mod backup_state;
pub(crate) mod backups;
pub(crate) mod bucket_check;
pub(crate) mod bucket_state;
pub(crate) mod checkpoints;
pub(crate) mod compaction;
pub(crate) mod compactions;
pub(crate) mod deleted_topics;
pub(crate) mod disk_space;
mod lost_segments;
mod missing_files;
pub(crate) mod orphans;
pub(crate) mod reconcile;
pub(crate) mod retention;
pub(crate) mod scrub;
mod scrub_progress;
mod shard_clocks;
pub(crate) mod tiering;
pub(crate) mod unreadable_files;
mod upload;
pub(crate) mod uploads;

use std::sync::Arc;

use futures::FutureExt;

use crate::broker::Broker;
use crate::login::{delegation, token_keys};
use crate::produce::backpressure;
use crate::{groups, messaging, transactions};

/// Starts all background tasks of a broker.
pub(crate) fn start(broker: &Arc<Broker>) {
    let spawn = |name, task| drop(model::spawn(broker.crashes.clone().watch(name, task)));
    spawn("reconciliation of shards", reconcile::run(broker.clone()).boxed());
    spawn("checkpoints", checkpoints::run(broker.clone()).boxed());
    if broker.sizes.has_bursts() {
        spawn("write-back", backpressure::write_back(broker.clone()).boxed());
    }
    spawn("disk space check", disk_space::run(broker.clone()).boxed());
    spawn("retention", retention::run(broker.clone()).boxed());
    spawn("clocks of shards", shard_clocks::run(broker.clone()).boxed());
    spawn("tiered storage", tiering::run(broker.clone()).boxed());
    spawn("backup", backups::run(broker.clone()).boxed());
    spawn("bucket check", bucket_check::run(broker.clone()).boxed());
    spawn("file permission check", unreadable_files::run(broker.clone()).boxed());
    if broker.is_directory_watched() {
        spawn("check for removed files", missing_files::run(broker.clone()).boxed());
    }
    if broker.config().log_cleaner_enable() {
        spawn("compaction", compaction::run(broker.clone()).boxed());
    }
    spawn("scrub", scrub::run(broker.clone()).boxed());
    spawn("cleanup of deleted topics", deleted_topics::run(broker.clone()).boxed());
    spawn("transaction timeouts", transactions::sweep::run(broker.clone()).boxed());
    if broker.config().delegation_token_secret_key().is_some() {
        spawn("token expiry", delegation::run(broker.clone()).boxed());
    }
    if broker.listeners.iter().any(|listener| listener.tokens.is_some()) {
        spawn("refresh of token keys", token_keys::run(broker.clone()).boxed());
    }
    spawn("group coordinator", groups::follow_leadership(broker.clone()).boxed());
    spawn("message queues", messaging::supervisor::run(broker.clone()).boxed());
    spawn("mirrors", mirror::run(broker.mirror_host()).boxed());
    broker.node.start_background();
}

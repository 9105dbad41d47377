//! Starts the background tasks of all services.

use futures::FutureExt;

use crate::broker::Broker;

impl Broker {
    /// Starts the tasks. They run until the broker stops, and one that panics is reported as a problem.
    pub fn start_tasks(&self) {
        let spawn = |name, task| drop(model::spawn(self.health.crashes.clone().watch(name, task)));
        self.maintenance.start(&spawn);
        if self.sizes.writes_once {
            spawn("write-back", partitions::write_back(self.partitions.clone()).boxed());
        }
        spawn("backup", backup_sync::run_backups(self.backups.clone()).boxed());
        spawn("cleanup of deleted topics", queues::forget_deleted_topics(self.queues.clone()).boxed());
        spawn("transaction timeouts", transactions::sweep_transactions(self.transactions.clone()).boxed());
        if self.config().cluster_config().is_some() {
            spawn("producer ids", transactions::reserve_producer_ids(self.transactions.clone()).boxed());
        }
        if self.config().delegation_token_secret_key().is_some() {
            spawn("token expiry", access::remove_expired_tokens(self.access.clone()).boxed());
        }
        spawn("refresh of token keys", access::refresh_token_keys(self.access.clone()).boxed());
        spawn("group coordinator", groups::follow_leadership(self.groups.clone()).boxed());
        spawn("message queues", queues::supervise_queues(self.queues.clone()).boxed());
        spawn("Kafka workers", queues::watch_workers(self.queues.clone()).boxed());
        spawn("mirrors", mirror::run(self.mirrors.clone()).boxed());
        spawn("readiness", health::watch_catch_up(self.health.clone()).boxed());
        self.node().start_background();
    }
}

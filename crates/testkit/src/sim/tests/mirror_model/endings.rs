//! The ways in which a mirror ends: the topic returns to the source, the direction is reversed, or the mirror is deleted.

use std::collections::BTreeSet;

use mirror_api::{Flag, Request, TopicState};
use tokio::time::sleep;

use super::commands::Command;
use super::{MIRROR, Operator, SETTLE_TIME, create, trace};

impl Operator {
    pub(super) async fn finish(&mut self) {
        if self.transaction.is_some() {
            self.transact(true).await;
        }
        self.set("max.message.bytes", None).await;
        self.look().await;
        match self.rng.index(5) {
            0 if self.state == Some(TopicState::Promoted) => self.delete().await,
            1 if self.state != Some(TopicState::RollingBack) => self.reverse().await,
            2 => {
                self.return_to_source().await;
                self.reverse().await;
            }
            _ => self.return_to_source().await,
        }
    }

    /// Checks that no state is a dead end: with all flags, the topic becomes an equal copy again.
    async fn return_to_source(&mut self) {
        let resume = Request::Resume { name: MIRROR.into(), topics: Vec::new(), accept_loss: true };
        trace(&self.local.client.mirror(&resume).await);
        if self.checked(Command::Rollback, &Flag::ALL, None).await.is_err() || !self.inspect().await {
            self.checked(Command::Resync, &Flag::ALL, None).await.unwrap();
            self.local.client.mirror(&resume).await.unwrap();
            assert!(self.inspect().await, "a resync gives no equal copy");
        }
    }

    /// Deletes the mirror. That drops only a copy, and only with its flag. A new mirror then copies the topic again.
    pub(super) async fn delete(&mut self) {
        let (delete_topics, before) = (self.rng.one_in(2), self.local.logs().await);
        let result = self.local.client.mirror(&Request::Delete { name: MIRROR.into(), delete_topics }).await;
        trace(&("delete", delete_topics, &result));
        self.count("delete", if result.is_ok() { "done" } else { "refused" });
        let after = self.local.logs().await;
        if result.is_ok() && self.state != Some(TopicState::Promoted) {
            assert!(self.state.is_none_or(|state| state.is_copy() && delete_topics) && after.is_empty());
            self.local.client.mirror(&create(&self.source, false)).await.unwrap();
        } else if !self.state.is_none_or(TopicState::is_copy) {
            self.model.check_retained(&before, &after, &BTreeSet::new());
            assert_eq!(result.is_ok(), self.state == Some(TopicState::Promoted));
        }
    }

    /// Lets the source follow this cluster, before or after its promotion. It keeps all records that only it has.
    async fn reverse(&mut self) {
        let created = self.source.client.mirror(&create(&self.local, true)).await;
        trace(&("reverse", &created));
        if created.is_err() {
            return self.count("reverse", "refused");
        }
        self.model.is_reversed = true;
        let before = self.source.logs().await;
        if self.checked(Command::Promote, &[], None).await.is_err() {
            self.checked(Command::Promote, &[Flag::Force], None).await.unwrap();
        }
        for (index, id) in self.next_records(false, 3) {
            self.local.write(index, id).await;
        }
        self.consume(false, "a").await;
        sleep(SETTLE_TIME).await;
        self.look().await;
        self.delete_records(false).await;
        let resume = Request::Resume { name: MIRROR.into(), topics: Vec::new(), accept_loss: false };
        trace(&self.source.client.mirror(&resume).await);
        sleep(SETTLE_TIME).await;
        self.look().await;
        self.model.check_retained(&before, &self.view.source, &self.model.deleted(false, &self.view));
        let status = self.source.client.mirrors(Some(MIRROR)).await.unwrap().remove(0);
        trace(&status);
        assert!(!status.problems.is_empty() || status.topics[0].state == TopicState::Copying);
        if status.problems.is_empty() {
            self.model.check_continued(&self.view.local, &self.view.source);
        }
        self.count("reverse", if status.problems.is_empty() { "done" } else { "stopped" });
    }
}

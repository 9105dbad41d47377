//! Receives and settles messages without a connection. Any client with the permission and the receipt can end a lease.

use std::hash::Hasher;

use push_queue::{LeaseAction, LeaseError, LeaseRequest, Leased, QueueId, Receipt, Request};
use siphasher::sip::SipHasher24;

use super::QueueClient;
use super::error::ClientError;
use super::quotas::Traffic;
use super::receive::Readable;
use crate::push::Unavailable;

/// The size after which a poll takes no further message.
const MAX_POLL_BYTES: usize = 10 << 20;

/// A client's request for leases.
pub struct Poll<'a> {
    /// The maximum number of messages, at least 1.
    pub max_messages: usize,
    /// The length of the leases.
    pub duration_ms: i64,
    /// The maximum wait for the first message.
    pub wait_ms: i64,
    /// An id with which the same user can repeat the request, and get the same messages.
    pub attempt: Option<&'a str>,
}

/// A poll whose messages no client has seen. Dropping it returns them to their queue.
struct Unanswered<'a> {
    client: &'a QueueClient,
    queue: QueueId,
    token: Option<u64>,
}

impl QueueClient {
    /// Leases the next messages, and returns when that may be confirmed to the client. It can be cancelled. A stop of the
    /// broker ends its wait without messages.
    pub async fn lease(&self, from: &Readable, poll: Poll<'_>) -> Result<Vec<Leased>, ClientError> {
        self.wait_for_quota(Traffic::Received).await?;
        let lease = self.service.refresh_topology().await?;
        self.check_deliverable(from)?;
        self.check_has_leases()?;
        let queue = from.queue();
        let scope = self.scope_of_queue(queue.id);
        scope.confirmed(&self.service.backups, async {}).await?; // a lease that can't be confirmed could use up an attempt
        let token = self.service.env.random.number();
        let request = LeaseRequest {
            token,
            attempt: poll.attempt.map_or(token, |attempt| self.hash_of_attempt(attempt)),
            max_messages: poll.max_messages,
            max_bytes: if self.output.is_exhausted() { 0 } else { MAX_POLL_BYTES },
            duration_ms: poll.duration_ms,
            wait_ms: poll.wait_ms,
        };
        let mut unanswered = Unanswered { client: self, queue: queue.id, token: Some(token) };
        // After a pause, the owner may have dropped the poll, and the client may have lost its permission.
        let check_lease = || self.service.check_lease(lease);
        let mut unavailable = self.service.push.unavailable.subscribe();
        let interrupted = unavailable.wait_for(|reason| reason.is_some() || check_lease().is_err());
        let reply = tokio::select! {
            biased;
            reply = self.request(queue.id, Request::Lease(request)) => reply,
            Ok(reason) = interrupted, if poll.wait_ms > 0 => return match *reason {
                // A named attempt may have leases, which only its repetition gets.
                Some(Unavailable::Stopping) if poll.attempt.is_none() => Ok(Vec::new()),
                reason => Err(reason.unwrap_or(Unavailable::Isolated).into()),
            },
        };
        let reply = reply.map_err(|error| ClientError::of_queue(&queue.name, error))?;
        // The permission may have ended during the wait.
        check_lease()?;
        self.check_readable(from)?;
        self.check_room_for(&reply).map_err(|error| ClientError::of_queue(&queue.name, error))?;
        scope.confirmed(&self.service.backups, async {}).await?;
        unanswered.token = None;
        reply.leased.iter().for_each(|leased| self.charge(Traffic::Received, leased.message.size_bytes()));
        Ok(reply.leased)
    }

    /// Finishes messages or renews their leases, and returns when that may be confirmed to the client.
    pub async fn change_leases(
        &self,
        from: &Readable,
        changes: Vec<(Receipt, LeaseAction)>,
    ) -> Result<Vec<Result<(), LeaseError>>, ClientError> {
        self.check_readable(from)?;
        self.check_has_leases()?;
        let queue = from.queue();
        let change = async { self.request(queue.id, Request::ChangeLeases(changes)).await };
        let reply = self.scope_of_queue(queue.id).confirmed(&self.service.backups, change).await?;
        Ok(reply.map_err(|error| ClientError::of_queue(&queue.name, error))?.changes)
    }

    /// Returns an error if some brokers may be too old for leases, delays, order by key, deduplication and attributes.
    pub fn check_has_leases(&self) -> Result<(), ClientError> {
        if self.service.has_queue_level(3) { Ok(()) } else { Err(ClientError::NotUpgraded) }
    }

    fn hash_of_attempt(&self, attempt: &str) -> u64 {
        let mut hasher = SipHasher24::new();
        [self.peer.principal(), "\0", attempt].iter().for_each(|part| hasher.write(part.as_bytes()));
        hasher.finish()
    }
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        if let Some(token) = self.token {
            drop(self.client.request(self.queue, Request::Withdraw(token)));
        }
    }
}

//! Takes the admitted batches of one request to their shards. The batches for one shard are copied once, into one entry.
//!
//! Each batch gets exactly one result, which is reported under the batch's position.

use std::ops::Range;
use std::sync::Arc;

use access::Share;
use backup_sync::Unconfirmed;
use bytes::Bytes;
use model::ErrorCode;
use raft::Proposal;
use shard::entry::AppendEntry;
use shard::{Appended, Outcome, Shard};
use tokio::sync::OwnedSemaphorePermit;
use transactions::EnlistRequest;

use crate::append::admission::Admitted;
use crate::append::deadline::Deadline;
use crate::append::rejected::Rejected;
use crate::service::Partitions;

/// The transaction of a request.
#[derive(Clone, Copy)]
pub struct TransactionOptions<'a> {
    /// The transactional id.
    pub id: Option<&'a str>,
    /// True if the broker adds the partitions to the transaction. False if the client has added them.
    pub adds_partitions: bool,
}

/// Batches that are ready to be proposed. They hold the resources of their recompression until then.
pub struct Prepared {
    batches: Vec<Admitted>,
    /// The number of their transaction.
    transaction: Option<i64>,
    _recompression: Option<(Option<OwnedSemaphorePermit>, Share)>,
}

/// Batches that their shards are committing.
pub struct Proposed {
    batches: Vec<Admitted>,
    /// The entry of each shard, with the range of its batches.
    entries: Vec<(Range<usize>, ShardEntry)>,
}

/// The entry that a shard is committing, or the reason why it has rejected the entry.
type ShardEntry = Result<Proposal<Outcome>, ErrorCode>;

impl Partitions {
    /// Checks the schemas of batches, recompresses them and adds their partitions to their transaction, as far as they
    /// need that. A batch that fails goes to `reject`.
    pub async fn prepare(
        self: &Arc<Self>,
        mut batches: Vec<Admitted>,
        transaction: TransactionOptions<'_>,
        reject: &mut (dyn FnMut(usize, Rejected) + Send),
    ) -> Prepared {
        let is_ready =
            |it: &Admitted| it.needs_schema.is_none() && it.recompression.is_none() && it.transactional.is_none();
        if batches.iter().all(is_ready) {
            return Prepared { batches, transaction: None, _recompression: None };
        }
        // Boxed, so that other requests have a small future.
        Box::pin(async {
            self.reject_unknown_schemas(&mut batches, reject).await;
            let _recompression = self.recompress(&mut batches, reject).await;
            let transaction = self.enlist(&batches, transaction).await.unwrap_or_else(|code| {
                batches.drain(..).for_each(|batch| reject(batch.position, code.into()));
                None
            });
            Prepared { batches, transaction, _recompression }
        })
        .await
    }

    /// Proposes one entry for each shard. Waits while a shard has too many bytes in flight.
    pub async fn propose(&self, Prepared { mut batches, transaction, _recompression }: Prepared) -> Proposed {
        batches.sort_by_key(|batch| batch.shard.id());
        let mut entries = Vec::with_capacity(1);
        let mut end = 0;
        for of_shard in batches.chunk_by_mut(|it, next| it.shard.id() == next.shard.id()) {
            let range = end..end + of_shard.len();
            end = range.end;
            let entry = take_entry(of_shard, transaction, self.env.stable_clock.now_ms());
            entries.push((range, of_shard[0].shard.propose(entry).await.map_err(|err| err.code())));
        }
        Proposed { batches, entries }
    }

    /// Waits until the batches are durable, and reports the result of each. With `remote.sync.ms=0` it then waits for the
    /// backup. After an error, no batch may be acknowledged.
    pub async fn finish(
        &self,
        proposed: Proposed,
        deadline: Deadline,
        report: impl FnMut(usize, Result<Appended, Rejected>),
    ) -> Result<(), Unconfirmed> {
        let has_batches = !proposed.batches.is_empty();
        self.finish_without_acknowledgement(proposed, deadline, report).await;
        if has_batches { self.backups.confirm().await } else { Ok(()) }
    }

    /// Like [`finish`](Self::finish), for a client that gets no response. It does not wait for the backup.
    pub async fn finish_without_acknowledgement(
        &self,
        Proposed { batches, entries }: Proposed,
        deadline: Deadline,
        mut report: impl FnMut(usize, Result<Appended, Rejected>),
    ) {
        for (range, proposal) in entries {
            let batches = &batches[range];
            let min_replicas = batches.iter().filter_map(|batch| batch.min_replicas).max();
            let results = match proposal {
                Ok(proposal) => self.replicated(&batches[0].shard, proposal, min_replicas, deadline).await,
                Err(code) => Err(code),
            };
            match results {
                Err(code) => batches.iter().for_each(|batch| report(batch.position, Err(code.into()))),
                Ok(results) => {
                    for (batch, result) in batches.iter().zip(results) {
                        let rejected = |code| Rejected::from(code).with_log_start(batch.partition.log.log_start());
                        report(batch.position, result.map_err(rejected));
                    }
                }
            }
        }
    }

    /// Waits until an entry is committed, and `min_replicas` have it. Returns the result of each of its batches.
    pub(crate) async fn replicated(
        &self,
        shard: &Shard,
        proposal: Proposal<Outcome>,
        min_replicas: Option<usize>,
        deadline: Deadline,
    ) -> Result<Vec<Result<Appended, ErrorCode>>, ErrorCode> {
        let committed = deadline.wait(self, shard, proposal).await.ok_or(ErrorCode::RequestTimedOut)?;
        let (id, results) = match committed.map_err(|err| err.code())? {
            (id, Outcome::Appended(results)) => (id, results),
            (_, Outcome::Rejected(code)) => return Err(code),
            _ => return Err(ErrorCode::UnknownServerError),
        };
        if let Some(count) = min_replicas {
            // A majority has the entry, so it stays. The error says only that fewer replicas have it than requested.
            let held = deadline.wait(self, shard, shard.group().replicated_to(id.index, count)).await;
            held.and_then(Result::ok).ok_or(ErrorCode::NotEnoughReplicasAfterAppend)?;
        }
        Ok(results)
    }

    /// Rejects the batches whose records lack a schema that their topic asks for.
    async fn reject_unknown_schemas(
        self: &Arc<Self>,
        batches: &mut Vec<Admitted>,
        reject: &mut (dyn FnMut(usize, Rejected) + Send),
    ) {
        let mut rejected = Vec::new();
        for admitted in &*batches {
            let Some(needs) = admitted.needs_schema else { continue };
            if let Err(err) = self.check_schemas(&admitted.batch, needs).await {
                reject(admitted.position, err);
                rejected.push(admitted.position);
            }
        }
        batches.retain(|batch| !rejected.contains(&batch.position));
    }

    /// Recompresses the batches whose topics ask for another codec. Returns the resources that the new batches use.
    async fn recompress(
        &self,
        batches: &mut Vec<Admitted>,
        reject: &mut (dyn FnMut(usize, Rejected) + Send),
    ) -> Option<(Option<OwnedSemaphorePermit>, Share)> {
        let inputs: Vec<_> = batches.iter().filter_map(|it| Some((it.batch.clone(), it.recompression?))).collect();
        if inputs.is_empty() {
            return None;
        }
        // The recompressed batches together must not be larger than the largest request.
        let max_bytes = usize::try_from(self.config().socket_request_max_bytes()).unwrap_or(0);
        let (permit, outputs) = self.recompressions.run(&self.env, inputs, max_bytes).await;
        let mut outputs = outputs.into_iter();
        let mut total_bytes = 0;
        batches.retain_mut(|admitted| {
            if admitted.recompression.is_none() {
                return true;
            }
            let replaced = outputs.next().expect("there is one output for each input").and_then(|batch| {
                self.reserve_space(&admitted.shard, batch.len().saturating_sub(admitted.batch.len()))?;
                total_bytes += batch.len();
                admitted.batch = batch;
                Ok(())
            });
            replaced.map_err(|rejected| reject(admitted.position, rejected)).is_ok()
        });
        Some((permit, self.access.budget.take(total_bytes)))
    }

    /// Makes the partitions part of the producer's transaction, and returns the transaction's number. Returns `None` if
    /// no batch is transactional.
    async fn enlist(&self, batches: &[Admitted], options: TransactionOptions<'_>) -> Result<Option<i64>, ErrorCode> {
        let Some(producer) = batches.iter().find_map(|batch| batch.transactional) else { return Ok(None) };
        // A transaction's number is the same in all its partitions, and greater than those of earlier ones.
        let mut number = -1;
        let mut new = Vec::new();
        for Admitted { partition, .. } in batches {
            match partition.open_transaction(producer.id).filter(|open| open.epoch == producer.epoch) {
                Some(open) => number = open.number.max(number),
                None => new.push((partition.topic.to_string(), partition.id.index)),
            }
        }
        if !new.is_empty() {
            let request = EnlistRequest {
                transactional_id: options.id.unwrap_or_default().to_owned(),
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                partitions: new,
                adds: options.adds_partitions,
            };
            number = number.max(self.transactions.enlist(request).await?.number);
        }
        Ok(Some(number))
    }
}

/// Copies the batches into an entry, and frees their own bytes.
fn take_entry(batches: &mut [Admitted], transaction: Option<i64>, now_ms: i64) -> Bytes {
    let mut entry = AppendEntry::default();
    batches.iter().for_each(|admitted| entry.push(admitted.partition.id, &admitted.batch));
    if let Some(number) = transaction {
        entry.in_transaction(number);
    }
    let entry = entry.encode(now_ms);
    batches.iter_mut().for_each(|admitted| admitted.batch = Bytes::new());
    entry
}

//! Plans changes against the newest image and submits them. A change is planned again if a concurrent change made it
//! stale.

use model::ErrorCode;

use super::Controller;
use crate::apply::{Outcome, Rejection};
use crate::command::{Command, CreateShards, ShardRequest};
use crate::error::SubmitError;
use crate::image::ClusterImage;

/// The maximum number of attempts to plan a change. Each failed attempt means that another proposer has succeeded, so
/// this limit is reached only if many proposers change the same thing concurrently.
const MAX_PLANS: usize = 10;

/// The functions that plan one kind of change, such as new topics.
pub(super) struct Planning<MissingShards, Plan, ToCommand, Results> {
    /// Returns the shards that must be created first.
    pub(super) missing_shards: MissingShards,
    /// Returns a plan for each item, or the reason why there is none.
    pub(super) plan: Plan,
    /// Builds the command for a list of plans.
    pub(super) command: ToCommand,
    /// Returns the result for each plan from the command's outcome.
    pub(super) results: Results,
}

impl Controller {
    /// Plans and applies a change for each item. Each item succeeds or fails by itself.
    ///
    /// An item is never rejected because of an outdated image, since the client may already have seen newer state at
    /// another broker. A rejection is final only if this broker's image is up to date. Otherwise the item is planned
    /// again.
    pub(super) async fn plan_and_submit<Item, Planned, Made>(
        &self,
        items: &[Item],
        planning: Planning<
            impl Fn(&ClusterImage, &[&Item]) -> Vec<ShardRequest>,
            impl Fn(&ClusterImage, &[&Item]) -> Vec<Result<Planned, Rejection>>,
            impl Fn(Vec<Planned>) -> Command,
            impl Fn(Outcome) -> Result<Vec<Result<Made, Rejection>>, SubmitError>,
        >,
    ) -> Result<Vec<Result<Made, Rejection>>, SubmitError> {
        // An item with a stale rejection is "open": it still has to be planned.
        let mut results: Vec<_> = items.iter().map(|_| Err(Rejection::stale("not planned yet"))).collect();
        // True once the image has every change that any broker acknowledged before this call.
        let mut is_current = false;
        for _ in 0..MAX_PLANS {
            let open: Vec<usize> = (0..items.len()).filter(|at| is_open(&results[*at])).collect();
            if open.is_empty() {
                break;
            }
            let open_items: Vec<&Item> = open.iter().map(|at| &items[*at]).collect();
            let shards = self.create_shards((planning.missing_shards)(&self.image(), &open_items)).await?;
            is_current |= shards != Ok(false);
            let (mut positions, mut planned) = (Vec::new(), Vec::new());
            for (at, plan) in open.into_iter().zip((planning.plan)(&self.image(), &open_items)) {
                match plan {
                    Ok(plan) => {
                        positions.push(at);
                        planned.push(plan);
                    }
                    Err(rejection) if is_current => {
                        // If the item needs a shard that could not be created, it gets the error from creating the
                        // shard.
                        let no_shard = shards.as_ref().err().filter(|_| rejection.is_stale()).cloned();
                        results[at] = Err(no_shard.unwrap_or(rejection));
                    }
                    Err(_) => {} // planned again in the next round
                }
            }
            if planned.is_empty() {
                if !is_current {
                    self.refresh().await?;
                    is_current = true;
                }
                continue;
            }
            let outcome = self.submit((planning.command)(planned)).await?;
            is_current = true; // `submit` returns once this broker's image has the leader's answer
            let new_results = (planning.results)(outcome)?;
            positions.into_iter().zip(new_results).for_each(|(at, result)| results[at] = result);
        }
        results.iter_mut().filter(|result| is_open(result)).for_each(|result| *result = Err(overtaken()));
        Ok(results)
    }

    /// Creates shards. Returns true if a command was sent, so that the image is current now. Returns a rejection if
    /// there would be too many shards.
    async fn create_shards(&self, wishes: Vec<ShardRequest>) -> Result<Result<bool, Rejection>, SubmitError> {
        if wishes.is_empty() {
            return Ok(Ok(false));
        }
        match self.submit(Command::CreateShards(CreateShards { wishes })).await {
            Err(SubmitError::Rejected(rejection)) if rejection.code == ErrorCode::PolicyViolation => Ok(Err(rejection)),
            // The command was rejected because some members do not exist. Planning each item reports this with Kafka's
            // message.
            Ok(_) | Err(SubmitError::Rejected(_)) => Ok(Ok(true)),
            Err(error) => Err(error),
        }
    }
}

/// Returns true if an item has no final result yet, and must be planned again.
fn is_open<T>(result: &Result<T, Rejection>) -> bool {
    matches!(result, Err(rejection) if rejection.is_stale())
}

fn overtaken() -> Rejection {
    Rejection::new(ErrorCode::RequestTimedOut, "The cluster's metadata keeps changing, try again.")
}

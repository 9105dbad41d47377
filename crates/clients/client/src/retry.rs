//! Retries with a timeout.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::ClientError;

/// The pause before the first retry. Each later pause is twice as long. An election on one machine takes less time than
/// this.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);

/// The maximum pause. The client notices within this time that a broker is back.
const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// A retry loop with a timeout. Use [`run`](Retry::run), or write the loop yourself if there is work between two
/// attempts:
///
/// ```text
/// let mut retry = Retry::within(timeout);
/// loop {
///     match attempt().await {
///         Ok(done) => return Ok(done),
///         Err(error) => retry.after(error).await?,
///     }
///     find_the_current_leader().await?;
/// }
/// ```
pub(crate) struct Retry {
    begun: Instant,
    timeout: Duration,
    pause: Duration,
}

impl Retry {
    /// Starts the timeout now.
    pub(crate) fn within(timeout: Duration) -> Self {
        Retry { begun: Instant::now(), timeout, pause: FIRST_BACKOFF }
    }

    /// Retries `attempt` until it succeeds.
    ///
    /// # Errors
    /// Returns the errors of [`after`](Retry::after).
    pub(crate) async fn run<T, F>(mut self, mut attempt: impl FnMut() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        loop {
            match attempt().await {
                Ok(done) => return Ok(done),
                Err(error) => self.after(error).await?,
            }
        }
    }

    /// Starts the timeout again after a success.
    pub(crate) fn succeeded(&mut self) {
        *self = Retry::within(self.timeout);
    }

    /// Pauses before the next attempt.
    ///
    /// # Errors
    /// Returns `error` if it is not retriable. Returns [`ClientError::GaveUp`] if the time is up.
    pub(crate) async fn after(&mut self, error: ClientError) -> Result<(), ClientError> {
        if error.is_passing() { self.after_any(error).await } else { Err(error) }
    }

    /// Pauses as [`after`](Retry::after) does, even if the error is not retriable. The caller must have removed its
    /// cause.
    ///
    /// # Errors
    /// Returns [`ClientError::GaveUp`] if the time is up.
    pub(crate) async fn after_any(&mut self, error: ClientError) -> Result<(), ClientError> {
        let waited = self.begun.elapsed();
        if waited + self.pause > self.timeout {
            return Err(ClientError::GaveUp { last: Box::new(error), waited_ms: waited.as_millis() });
        }
        sleep(self.pause).await;
        self.pause = (2 * self.pause).min(MAX_BACKOFF);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;
    use model::ErrorCode;

    #[tokio::test(start_paused = true)]
    async fn what_passes_is_tried_again_until_the_time_is_up() {
        let passing = ClientError::rejected("it", ErrorCode::NotLeaderOrFollower, None);
        let mut tries = 0;
        let attempt = || {
            tries += 1;
            ready(Err::<(), _>(passing.clone()))
        };
        let gave_up = Retry::within(Duration::from_secs(30)).run(attempt).await.unwrap_err();
        assert!((30..45).contains(&tries), "{tries} tries in 30 s");
        assert_eq!(gave_up.code(), Some(ErrorCode::NotLeaderOrFollower));
    }

    #[tokio::test(start_paused = true)]
    async fn what_will_not_pass_is_not_tried_again() {
        let lasting = ClientError::rejected("it", ErrorCode::InvalidTopicException, None);
        assert_eq!(Retry::within(Duration::from_secs(30)).after(lasting.clone()).await, Err(lasting));
    }
}

//! Limits the rate at which new connections are accepted (`max.connection.creation.rate`).

use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The burst allowance. After an idle period, this much time's worth of connections is accepted without delay.
const BURST: Duration = Duration::from_secs(1);

/// The interval at which a rate of 0 is checked again. With a rate of 0 no client can connect until the setting
/// changes.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The rate limiter of one listener, or of the whole broker.
#[derive(Default)]
pub(crate) struct AcceptRate {
    /// The end of the last reserved time slot. At a rate of 100 per second, each connection reserves 10 ms.
    taken_until: Mutex<Option<Instant>>,
}

impl AcceptRate {
    /// Waits until a new connection may be accepted. `rate` returns the current limit in connections per second.
    /// Further clients wait in the kernel's queue, as with Kafka.
    pub(crate) async fn wait_for_turn(&self, rate: impl Fn() -> i32) {
        while rate() == 0 {
            tokio::time::sleep(RECHECK_INTERVAL).await;
        }
        let wait = self.reserve(rate(), Instant::now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
    }

    /// Reserves the next time slot for a connection, and returns how long the connection must wait.
    fn reserve(&self, rate: i32, now: Instant) -> Duration {
        let Ok(rate @ 1..) = u32::try_from(rate) else { return Duration::ZERO };
        if rate == i32::MAX as u32 {
            return Duration::ZERO; // the default: no limit
        }
        let mut taken = self.taken_until.lock();
        let until = taken.map_or(now, |taken| taken.max(now)) + Duration::from_secs(1) / rate;
        *taken = Some(until);
        until.saturating_duration_since(now + BURST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn as_many_as_the_rate_come_at_once_and_those_behind_evenly() {
        let (accept_rate, start) = (AcceptRate::default(), Instant::now());
        let mut came = Vec::new();
        for _ in 0..7 {
            accept_rate.wait_for_turn(|| 4).await;
            came.push(start.elapsed().as_millis());
        }
        assert_eq!(came, [0, 0, 0, 0, 250, 500, 750]);
        tokio::time::sleep(Duration::from_millis(500)).await;
        let later = Instant::now();
        for _ in 0..3 {
            accept_rate.wait_for_turn(|| 4).await;
        }
        assert_eq!(later.elapsed().as_millis(), 250, "half a second without any makes room for two");
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_limit_nobody_waits_and_at_0_all_wait_until_it_is_raised() {
        let (accept_rate, start) = (AcceptRate::default(), Instant::now());
        for _ in 0..10_000 {
            accept_rate.wait_for_turn(|| i32::MAX).await;
        }
        assert_eq!(start.elapsed(), Duration::ZERO);
        let opens = start + Duration::from_secs(10);
        accept_rate.wait_for_turn(|| if Instant::now() < opens { 0 } else { 5 }).await;
        assert_eq!(start.elapsed(), Duration::from_secs(10));
    }
}

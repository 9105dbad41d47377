//! Rate limits for copying data between brokers.

use std::sync::MutexGuard;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use model::Mutex;
use shard::PIECE_BYTES;
use tokio::time::{Instant, sleep};

/// A chunk holds at most one second's worth of bytes divided by this number. This bounds the time that each chunk
/// takes: a call that waits behind the chunks of many other calls must still be answered before its timeout.
const PIECES_PER_SECOND: u64 = 64;

/// The longest idle time that earns credit. A copy does not wait here while its chunk is read, sent and written, or
/// waits in the other broker's throttle. Without credit for that time, it would stay far below the rate.
const MAX_CREDIT: Duration = Duration::from_millis(200);

/// The interval at which a waiting copy checks if the rate has changed or the copy was cancelled.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The rate limit `catch.up.max.bytes.per.second`. A broker has one throttle for outbound data and one for inbound
/// data, each shared by all its shards.
pub(crate) struct Throttle {
    bytes_per_second: AtomicU64,
    meter: Meter,
}

impl Throttle {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Throttle { bytes_per_second: AtomicU64::new(bytes_per_second), meter: Meter::default() }
    }

    pub(crate) fn set(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
    }

    /// Returns the maximum size of one chunk at the current rate.
    pub(crate) fn piece_bytes(&self) -> usize {
        let share = self.bytes_per_second.load(Ordering::Relaxed) / PIECES_PER_SECOND;
        usize::try_from(share).map_or(PIECE_BYTES, |share| share.clamp(1, PIECE_BYTES))
    }

    /// Waits for the time that this many bytes take at the current rate, after those of earlier callers.
    pub(crate) async fn spend(&self, bytes: usize) {
        let rate = || Ok::<_, !>(Some(self.bytes_per_second.load(Ordering::Relaxed)));
        let Ok(()) = self.meter.spend(bytes, rate).await;
    }
}

/// A rate limiter shared by several copies. The rate may change at any time. Callers proceed in arrival order.
#[derive(Default)]
pub(crate) struct Meter(Mutex<Spent>);

/// The bytes that were copied, and those whose waiting time is over.
#[derive(Default)]
struct Spent {
    /// The bytes of all callers so far.
    bytes: f64,
    /// The bytes whose waiting time is over. The part beyond `bytes` is credit.
    paid: f64,
    /// The time at which `paid` was last computed.
    at: Option<Instant>,
}

impl Meter {
    /// Waits until the rate allows these bytes and all bytes of earlier callers. `rate` returns bytes per second, or
    /// `None` for no limit. An error from `rate` ends the wait.
    pub(crate) async fn spend<E>(&self, bytes: usize, rate: impl Fn() -> Result<Option<u64>, E>) -> Result<(), E> {
        let mine = {
            let rate = rate()?;
            let mut spent = self.spent();
            spent.pay(rate);
            spent.bytes += bytes as f64;
            spent.bytes
        };
        loop {
            let rate = rate()?;
            let remaining = self.spent().remaining(mine, rate);
            match remaining {
                Some(remaining) => sleep(remaining.min(CHECK_INTERVAL)).await,
                None => return Ok(()),
            }
        }
    }

    fn spent(&self) -> MutexGuard<'_, Spent> {
        self.0.lock()
    }
}

impl Spent {
    /// Advances `paid` by the bytes that the rate allows for the time since the last call, up to
    /// [`MAX_CREDIT`].
    fn pay(&mut self, rate: Option<u64>) {
        let now = Instant::now();
        let passed = self.at.replace(now).map_or(Duration::ZERO, |at| now - at);
        self.paid = rate.map_or(self.bytes, |rate| {
            let bytes_in = |time: Duration| time.as_secs_f64() * rate as f64;
            (self.paid + bytes_in(passed)).min(self.bytes + bytes_in(MAX_CREDIT))
        });
    }

    /// Returns the remaining wait until `paid` reaches `mine`, or `None` if the wait is over.
    fn remaining(&mut self, mine: f64, rate: Option<u64>) -> Option<Duration> {
        self.pay(rate);
        let remaining = mine - self.paid;
        let rate = rate.filter(|_| remaining >= 1.0)?.max(1) as f64;
        Some(Duration::try_from_secs_f64(remaining / rate).unwrap_or(Duration::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[tokio::test(start_paused = true)]
    async fn all_shards_together_keep_to_the_rate() {
        let (throttle, start) = (Throttle::new(8 << 20), Instant::now());
        let shard = async || {
            for _ in 0..8 {
                throttle.spend(MIB).await;
            }
        };
        tokio::join!(shard(), shard());
        assert_eq!(start.elapsed().as_secs_f64().round(), 2.0);
        tokio::time::sleep(Duration::from_secs(5)).await;
        let later = Instant::now();
        throttle.spend(4 * MIB).await;
        assert_eq!(later.elapsed().as_millis(), 300, "only a little of the idle time counts");
    }

    #[tokio::test(start_paused = true)]
    async fn bytes_wait_until_they_fit_the_rate_whoever_fetched_those_before() {
        let (meter, begun) = (Meter::default(), Instant::now());
        let (first, second) = tokio::join!(
            meter.spend(500, || Ok::<_, String>(Some(1000))),
            meter.spend(1500, || Ok::<_, String>(Some(1000)))
        );
        assert!(first.is_ok() && second.is_ok());
        assert_eq!(begun.elapsed().as_millis(), 2000);
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_copies_notice_a_new_rate_and_the_end() {
        let (meter, begun) = (Meter::default(), Instant::now());
        let in_a_second = || begun.elapsed() >= Duration::from_secs(1);
        meter.spend(1 << 30, || Ok::<_, String>(if in_a_second() { None } else { Some(1) })).await.unwrap();
        assert_eq!(begun.elapsed().as_millis(), 1000);
        let ended = meter.spend(1 << 30, || if begun.elapsed().as_secs() < 2 { Ok(Some(1)) } else { Err("no") });
        assert!(ended.await.is_err());
        assert_eq!(begun.elapsed().as_millis(), 2000);
    }

    #[test]
    fn a_piece_is_never_much_of_a_second() {
        assert_eq!(Throttle::new(1 << 40).piece_bytes(), PIECE_BYTES);
        assert_eq!(Throttle::new(1 << 20).piece_bytes(), 16 << 10);
        assert_eq!(Throttle::new(1).piece_bytes(), 1);
    }
}

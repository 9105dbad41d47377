//! Lock-free histograms of durations, for metrics. The bucket bounds are exported with the metrics, so users'
//! dashboards depend on them.

use std::ops::AddAssign;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The upper bound of the first bucket is 2 to this power, in seconds: about 15 us.
const FIRST_EXPONENT: i32 = -16;

/// The number of buckets. Each upper bound is twice the previous one. The last bucket is unbounded and holds durations
/// above 64 seconds.
pub const BUCKETS: usize = 24;

/// A histogram of durations. It is aligned to a cache line to avoid false sharing.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct Histogram {
    buckets: [AtomicU64; BUCKETS],
    sum_ns: AtomicU64,
}

/// A snapshot of a [`Histogram`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// The count in each bucket (not cumulative).
    pub buckets: [u64; BUCKETS],
    /// The sum of all durations.
    pub sum_ns: u64,
}

/// Returns the inclusive upper bound of a bucket, in seconds.
pub fn bucket_limit(bucket: usize) -> f64 {
    match i32::try_from(bucket) {
        Ok(number) if bucket + 1 < BUCKETS => f64::exp2(f64::from(FIRST_EXPONENT + number)),
        _ => f64::INFINITY,
    }
}

impl Histogram {
    /// Records a duration.
    pub fn count(&self, time: Duration) {
        self.buckets[bucket(time)].fetch_add(1, Ordering::Relaxed);
        self.sum_ns.fetch_add(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Returns a snapshot of the durations recorded so far.
    pub fn times(&self) -> Times {
        Times {
            buckets: self.buckets.each_ref().map(|count| count.load(Ordering::Relaxed)),
            sum_ns: self.sum_ns.load(Ordering::Relaxed),
        }
    }
}

/// Returns the index of the first bucket whose upper bound is at least `time`.
fn bucket(time: Duration) -> usize {
    // In units of the first bound, rounded up: 1 belongs to the first bucket, 2 to the second, 3 and 4 to the third.
    let units = (time.as_nanos() << -FIRST_EXPONENT).div_ceil(1_000_000_000);
    let units = u64::try_from(units).unwrap_or(u64::MAX).max(1);
    let exponent = u64::BITS - (units - 1).leading_zeros();
    usize::try_from(exponent).unwrap_or(usize::MAX).min(BUCKETS - 1)
}

impl Times {
    /// Returns the number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// Returns the durations recorded since an earlier snapshot.
    pub fn since(&self, earlier: &Times) -> Times {
        let mut since = *self;
        since.buckets.iter_mut().zip(earlier.buckets).for_each(|(count, before)| *count = count.saturating_sub(before));
        since.sum_ns = since.sum_ns.wrapping_sub(earlier.sum_ns);
        since
    }

    /// Returns the `share` quantile (0.99 for p99), interpolated linearly within its bucket. Returns `None` if the
    /// histogram is empty.
    pub fn quantile(&self, share: f64) -> Option<Duration> {
        let rank = (self.count() as f64 * share).max(1.0);
        let mut below = 0.0;
        for (bucket, count) in self.buckets.iter().enumerate().filter(|(_, count)| **count > 0) {
            let (begin, count) = (if bucket == 0 { 0.0 } else { bucket_limit(bucket - 1) }, *count as f64);
            if below + count >= rank {
                let length =
                    Some(bucket_limit(bucket)).filter(|limit| limit.is_finite()).map_or(0.0, |end| end - begin);
                return Duration::try_from_secs_f64(begin + length * (rank - below) / count).ok();
            }
            below += count;
        }
        None
    }
}

impl AddAssign for Times {
    fn add_assign(&mut self, other: Times) {
        self.buckets.iter_mut().zip(other.buckets).for_each(|(count, more)| *count += more);
        self.sum_ns = self.sum_ns.wrapping_add(other.sum_ns);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_counts_in_the_first_bucket_whose_limit_is_not_below_it() {
        for bucket_number in 0..BUCKETS - 1 {
            let limit = Duration::from_nanos((bucket_limit(bucket_number) * 1e9) as u64);
            let above = limit + Duration::from_nanos(1);
            assert_eq!((bucket(limit), bucket(above)), (bucket_number, bucket_number + 1), "{limit:?}");
        }
        assert_eq!(bucket(Duration::ZERO), 0);
        assert_eq!(bucket(Duration::MAX), BUCKETS - 1);
        assert_eq!((bucket_limit(16), bucket_limit(22), bucket_limit(23)), (1.0, 64.0, f64::INFINITY));
    }

    #[test]
    fn a_quantile_is_in_the_bucket_that_has_it() {
        let histogram = Histogram::default();
        let earlier = histogram.times();
        assert_eq!(earlier.quantile(0.99), None);
        (0..99).for_each(|_| histogram.count(Duration::from_millis(900)));
        histogram.count(Duration::from_secs(100));
        let times = histogram.times().since(&earlier);
        assert_eq!(
            (times.quantile(0.99), times.quantile(1.0)),
            (Some(Duration::from_secs(1)), Some(Duration::from_secs(64)))
        );
        assert_eq!(histogram.times().since(&times).count(), 0);
    }

    #[test]
    fn durations_add_up() {
        let histogram = Histogram::default();
        [1, 3, 3].into_iter().for_each(|seconds| histogram.count(Duration::from_secs(seconds)));
        let mut times = histogram.times();
        times += histogram.times();
        assert_eq!((times.count(), times.sum_ns, times.buckets[16], times.buckets[18]), (6, 14_000_000_000, 2, 4));
    }
}

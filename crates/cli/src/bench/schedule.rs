//! The times at which a connection sends its records.

use std::time::{Duration, Instant};

/// The timing of a benchmark run: its start, the end of its warm-up, its end, and the send interval.
#[derive(Clone, Copy)]
pub(super) struct Schedule {
    /// The scheduled time of the first record.
    pub(super) begin: Instant,
    /// The end of the warm-up. Records that are scheduled earlier are not measured.
    pub(super) measure_from: Instant,
    /// The end of the run. No records are sent after it.
    pub(super) end: Instant,
    /// The time between two records of a connection. `None` if there is no rate limit.
    pub(super) interval: Option<Duration>,
}

impl Schedule {
    /// Returns this schedule, delayed by the fraction `place / of` of the interval, to stagger the connections.
    pub(super) fn shifted(self, index: u32, of: u32) -> Self {
        let shift = self.interval.map_or(Duration::ZERO, |interval| interval * index / of);
        Schedule { begin: self.begin + shift, ..self }
    }

    /// Returns the scheduled time of a record.
    pub(super) fn due(&self, number: u64) -> Instant {
        match self.interval {
            Some(interval) => {
                self.begin
                    + Duration::from_nanos(
                        u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX).saturating_mul(number),
                    )
            }
            None => Instant::now(),
        }
    }

    /// Returns the number of records that were scheduled before the end but not sent, starting at record `number`.
    /// Returns 0 if there is no rate limit, since nothing is scheduled then.
    pub(super) fn missed_from(&self, number: u64) -> u64 {
        let Some(interval) = self.interval else { return 0 };
        let remaining = self.end.saturating_duration_since(self.due(number));
        u64::try_from(remaining.as_nanos() / interval.as_nanos().max(1)).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_due_at_even_intervals() {
        let begin = Instant::now();
        let second = Duration::from_secs(1);
        let schedule = Schedule { begin, measure_from: begin, end: begin + 10 * second, interval: Some(second / 100) };
        assert_eq!(schedule.due(250), begin + 5 * second / 2);
        assert_eq!(schedule.shifted(1, 2).due(0), begin + second / 200);
        assert_eq!(schedule.missed_from(900), 100, "what was not sent is missed");
    }
}

//! Limits the log lines that clients can cause, so that they can't flood the log.

use std::collections::BTreeSet;
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The period of the limit.
const PERIOD: Duration = Duration::from_secs(60);

/// The maximum number of lines per [`PERIOD`]. At this rate an operator can read some of the lines, and a disk holds all of
/// them for months.
const MAX_LINES: usize = 1000;

/// The rate limit of one kind of log line.
#[derive(Default)]
pub struct LogLimit {
    current: Mutex<Period>,
    /// Gets the number of lines that were omitted in a period, when the next one begins.
    report_omitted: Option<fn(u64)>,
}

#[derive(Default)]
struct Period {
    began: Option<Instant>,
    logged: usize,
    /// The subjects of the logged lines.
    subjects: BTreeSet<String>,
    omitted: u64,
}

impl LogLimit {
    /// Creates a limit that passes the number of omitted lines to a function.
    pub fn reporting(report_omitted: fn(u64)) -> Self {
        LogLimit { current: Mutex::default(), report_omitted: Some(report_omitted) }
    }

    /// Counts a line, and returns true if it must be logged.
    pub fn allows(&self) -> bool {
        self.count(None)
    }

    /// Like [`allows`](Self::allows), but only once per period for each subject.
    pub fn allows_once(&self, subject: String) -> bool {
        self.count(Some(subject))
    }

    fn count(&self, subject: Option<String>) -> bool {
        let now = Instant::now();
        let mut period = self.current.lock();
        if period.began.is_none_or(|began| now >= began + PERIOD) {
            if let Some(report) = self.report_omitted.filter(|_| period.omitted > 0) {
                report(period.omitted);
            }
            *period = Period { began: Some(now), ..Period::default() };
        }
        let is_logged = period.logged < MAX_LINES && subject.is_none_or(|subject| period.subjects.insert(subject));
        period.logged += usize::from(is_logged);
        period.omitted += u64::from(!is_logged);
        is_logged
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_subject_is_logged_once_a_minute_and_a_flood_has_a_limit() {
        let limit = LogLimit::default();
        let allows = |subject: &str| limit.allows_once(subject.to_owned());
        assert!(allows("a") && !allows("a") && allows("b"));
        assert_eq!((0..5000).filter(|number| allows(&number.to_string())).count(), MAX_LINES - 2);
        tokio::time::advance(PERIOD).await;
        assert!(allows("a"));
    }

    #[tokio::test(start_paused = true)]
    async fn each_line_is_logged_until_there_are_too_many() {
        let limit = LogLimit::default();
        for _ in 0..2 {
            assert_eq!((0..5000).filter(|_| limit.allows()).count(), MAX_LINES);
            tokio::time::advance(PERIOD).await;
        }
    }
}

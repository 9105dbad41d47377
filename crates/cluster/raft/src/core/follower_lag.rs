//! Measures how far a follower lags behind the leader's commit index.

use tokio::time::Instant;

/// Two samples of the leader's commit index, and the last time at which this follower was caught up with it. See
/// [`crate::Group::kept_up_ago`].
///
/// While the log keeps growing, a follower never reaches the latest commit index. So the follower is also compared with
/// an older sample (the *mark*), which stays fixed until the follower has reached it.
#[derive(Debug, Default)]
pub(super) struct FollowerLag {
    /// The last time at which this follower had applied all committed entries.
    kept_up: Option<Instant>,
    /// The older sample: its time, and the index after the last entry committed at that time. The follower has not
    /// applied that far yet.
    mark: Option<(Instant, u64)>,
    /// The time of the leader's last message, and the index after the last committed entry then.
    latest: Option<(Instant, u64)>,
}

impl FollowerLag {
    /// Notes that the leader has committed all entries below this index.
    pub(super) fn heard(&mut self, now: Instant, committed: u64) {
        self.latest = Some((now, committed));
        self.mark.get_or_insert((now, committed));
    }

    /// Returns the last time at which this follower had applied all entries known to be committed. `applied` is the
    /// index after its last applied entry now.
    pub(super) fn kept_up(&mut self, applied: u64) -> Option<Instant> {
        let reached =
            |pair: Option<(Instant, u64)>| pair.filter(|(_, committed)| applied >= *committed).map(|(heard, _)| heard);
        if let Some(heard) = reached(self.latest) {
            (self.kept_up, self.mark) = (Some(heard), None);
        } else if let Some(heard) = reached(self.mark) {
            (self.kept_up, self.mark) = (self.kept_up.max(Some(heard)), self.latest);
        }
        self.kept_up
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_that_applies_what_it_hears_of_has_kept_up_as_of_then() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let mut lag = FollowerLag::default();
        assert_eq!(lag.kept_up(10), None, "nothing was heard");
        lag.heard(at(1), 10);
        assert_eq!(lag.kept_up(10), Some(at(1)));
        lag.heard(at(2), 10);
        assert_eq!(lag.kept_up(10), Some(at(2)));
        assert_eq!(lag.kept_up(10), Some(at(2)), "no later, though time goes on");
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_never_catches_a_growing_log_has_kept_up_as_of_its_last_mark() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let mut lag = FollowerLag::default();
        lag.heard(at(0), 10);
        lag.heard(at(1), 20);
        assert_eq!(lag.kept_up(9), None);
        assert_eq!(lag.kept_up(10), Some(at(0)));
        lag.heard(at(2), 30);
        assert_eq!(lag.kept_up(19), Some(at(0)));
        assert_eq!(lag.kept_up(20), Some(at(1)));
        assert_eq!(lag.kept_up(20), Some(at(1)));
    }
}

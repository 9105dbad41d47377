//! Measures usage against one quota. Times are in milliseconds, from any monotonic clock.

use std::collections::VecDeque;

/// The window over which usage is measured (`quota.window.num`, `quota.window.size.seconds`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Window {
    /// The number of samples, at least 1.
    pub samples: u32,
    /// The length of a sample, at least 1.
    pub sample_ms: u64,
}

impl Window {
    /// Returns the length of the window. Older usage is ignored.
    pub fn length_ms(self) -> u64 {
        u64::from(self.samples) * self.sample_ms
    }
}

/// Recent usage, sampled over a sliding window.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Rate {
    /// Oldest first. There are at most [`Window::samples`], plus one that is only partly inside the window.
    samples: VecDeque<Sample>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct Sample {
    start_ms: u64,
    last_ms: u64,
    amount: f64,
}

impl Rate {
    /// Adds an amount if it is within the quota. Otherwise adds nothing, and returns the throttle time as the error.
    ///
    /// An amount that exceeds the quota on its own is accepted if there is no other usage in the window. Otherwise the
    /// client would wait forever.
    pub fn add_within(&mut self, window: Window, now_ms: u64, rate: f64, amount: f64) -> Result<(), u64> {
        let was_unused = self.is_over(window, now_ms);
        self.add(window, now_ms, amount);
        match self.wait_ms(window, now_ms, rate) {
            wait_ms @ 1.. if !was_unused => {
                self.add(window, now_ms, -amount);
                Err(wait_ms)
            }
            _ => Ok(()),
        }
    }

    /// Adds an amount.
    pub fn add(&mut self, window: Window, now_ms: u64, amount: f64) {
        self.drop_old_samples(window, now_ms);
        match self.samples.back_mut().filter(|sample| now_ms < sample.start_ms + window.sample_ms) {
            Some(sample) => (sample.last_ms, sample.amount) = (now_ms, sample.amount + amount),
            None => self.samples.push_back(Sample { start_ms: now_ms, last_ms: now_ms, amount }),
        }
    }

    /// Returns the throttle time: how long until the average rate drops to the quota, assuming no further usage.
    pub fn wait_ms(&mut self, window: Window, now_ms: u64, rate: f64) -> u64 {
        self.drop_old_samples(window, now_ms);
        let span_ms = self.span_ms(window, now_ms);
        let used = self.amount() * 1000.0 / span_ms;
        if used <= rate { 0 } else { ((used - rate) / rate * span_ms).round() as u64 }
    }

    /// Returns the amount that can be used right now without being throttled.
    pub fn remaining(&mut self, window: Window, now_ms: u64, rate: f64) -> f64 {
        self.drop_old_samples(window, now_ms);
        (rate * self.span_ms(window, now_ms) / 1000.0 - self.amount()).max(0.0)
    }

    fn amount(&self) -> f64 {
        self.samples.iter().map(|sample| sample.amount).sum()
    }

    /// Returns the time span over which usage is averaged. Time before a client's first request is treated as idle, or
    /// every short burst would exceed the quota.
    fn span_ms(&self, window: Window, now_ms: u64) -> f64 {
        let elapsed_ms = self.samples.front().map_or(0, |oldest| now_ms.saturating_sub(oldest.start_ms));
        let missing = u64::from(window.samples - 1).saturating_sub(elapsed_ms / window.sample_ms);
        (elapsed_ms + missing * window.sample_ms).max(1) as f64
    }

    /// Returns true if there was no usage in the window, so this value can be dropped.
    pub fn is_over(&mut self, window: Window, now_ms: u64) -> bool {
        self.drop_old_samples(window, now_ms);
        self.samples.iter().all(|sample| sample.amount == 0.0)
    }

    fn drop_old_samples(&mut self, window: Window, now_ms: u64) {
        while self.samples.front().is_some_and(|sample| now_ms - sample.last_ms.min(now_ms) >= window.length_ms()) {
            self.samples.pop_front();
        }
    }
}

/// A token bucket that refills at the quota's rate and holds one [`Window`]'s worth of tokens (KIP-599).
#[derive(Clone, PartialEq, Debug)]
pub struct Tokens {
    remaining: f64,
    filled_ms: u64,
}

impl Tokens {
    /// Creates a full bucket.
    pub fn full(window: Window, now_ms: u64, rate: f64) -> Self {
        Tokens { remaining: rate * window.length_ms() as f64 / 1000.0, filled_ms: now_ms }
    }

    /// Returns the time until the balance is no longer negative, or 0 if it isn't negative now.
    pub fn wait_ms(&mut self, window: Window, now_ms: u64, rate: f64) -> u64 {
        let max = rate * window.length_ms() as f64 / 1000.0;
        let filled = rate * now_ms.saturating_sub(self.filled_ms) as f64 / 1000.0;
        (self.remaining, self.filled_ms) = ((self.remaining + filled).min(max), now_ms);
        if self.remaining >= 0.0 { 0 } else { (-self.remaining / rate * 1000.0).round() as u64 }
    }

    /// Takes tokens, even if the balance goes negative. The next request then waits until the deficit is refilled.
    pub fn take(&mut self, count: f64) {
        self.remaining -= count;
    }
}

//! A progress bar for long input.

use std::io::{self, IsTerminal};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::input::Input;
use super::sink::Sink;

/// The time before the bar appears. Most commands end earlier.
const DELAY_BEFORE_BAR: Duration = Duration::from_secs(1);

/// The bar's template if the size of the input is known.
const WITH_END: &str = "{bar:30} {bytes} of {total_bytes}, {bytes_per_sec}, {eta} to go, {msg}";
const WITHOUT_END: &str = "{spinner} {bytes}, {bytes_per_sec}, {msg}";

/// A bar on standard error. There is none if standard error is not a terminal, or if a user types the input.
pub(super) struct Progress {
    bar: Option<ProgressBar>,
    is_shown: bool,
}

impl Progress {
    pub(super) fn new(inputs: &[Input]) -> Self {
        let typed = inputs.iter().any(Input::is_standard_input) && io::stdin().is_terminal();
        if typed || !io::stderr().is_terminal() {
            return Progress { bar: None, is_shown: false };
        }
        let total: Option<u64> = inputs.iter().map(|input| input.size_bytes).sum();
        let (bar, template) = match total {
            Some(total) => (ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::hidden()), WITH_END),
            None => (ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden()), WITHOUT_END),
        };
        let style = ProgressStyle::with_template(template).expect("both templates are well-formed");
        Progress { bar: Some(bar.with_style(style)), is_shown: false }
    }

    /// Adds bytes that were read and sent.
    pub(super) fn read(&mut self, bytes: usize, sink: &Sink) {
        let Some(bar) = &self.bar else { return };
        if !self.is_shown && bar.elapsed() >= DELAY_BEFORE_BAR {
            bar.set_draw_target(ProgressDrawTarget::stderr());
            self.is_shown = true;
        }
        bar.set_message(format!("{} records written", sink.written()));
        bar.inc(bytes as u64);
    }

    /// Removes the bar.
    pub(super) fn end(&mut self) {
        if let Some(bar) = self.bar.take() {
            bar.finish_and_clear();
        }
    }
}

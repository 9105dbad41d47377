//! Writes log lines on a separate thread, so that a blocked output does not stop the broker.
//!
//! A thread that logs waits until its line is written, so a crash loses no lines. If that takes too long, nobody waits until
//! the output has caught up. Lines that don't fit into the queue meanwhile are counted, and the log reports their number.

use std::io::ErrorKind::{Interrupted, WouldBlock};
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::time::Duration;

/// The longest wait for a line. It is far below the silence after which other brokers give up on this one.
const MAX_WAIT: Duration = Duration::from_millis(100);

/// The longest wait for the banner at the start, and for the remaining lines at the end.
const MAX_LONG_WAIT: Duration = Duration::from_secs(2);

/// The pause before another attempt to write to a full pipe in non-blocking mode.
const BACKOFF: Duration = Duration::from_millis(10);

const MAX_QUEUED_LINES: usize = 10_000;

/// A line, and a sender that is dropped when the line is written.
type Line = (Vec<u8>, SyncSender<()>);

/// The handle through which threads log.
pub(crate) struct LogWriter {
    lines: SyncSender<Line>,
    lag: Arc<Lag>,
}

#[derive(Default)]
struct Lag {
    is_behind: AtomicBool,
    omitted: AtomicU64,
}

impl LogWriter {
    pub(crate) fn start(output: impl Write + Send + 'static) -> io::Result<Self> {
        let (lines, queue) = mpsc::sync_channel(MAX_QUEUED_LINES);
        let writer = LogWriter { lines, lag: Arc::default() };
        let lag = writer.lag.clone();
        std::thread::Builder::new().name("log".to_owned()).spawn(move || write_lines(&queue, &lag, output))?;
        Ok(writer)
    }

    /// Waits for the queued lines, unless the output stays blocked.
    pub(crate) fn finish(&self) {
        self.send(&[], MAX_LONG_WAIT);
    }

    fn send(&self, line: &[u8], wait: Duration) {
        let (done, written) = mpsc::sync_channel(0);
        if self.lines.try_send((line.to_vec(), done)).is_err() {
            self.lag.omitted.fetch_add(1, Ordering::Relaxed);
        } else if written.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) && !wait.is_zero() {
            self.lag.is_behind.store(true, Ordering::Relaxed);
        }
    }
}

/// Prints whole lines on standard output. If that is blocked, they appear later.
pub(crate) fn print(lines: &str) -> io::Result<()> {
    LogWriter::start(io::stdout()).map(|writer| writer.send(lines.as_bytes(), MAX_LONG_WAIT))
}

/// Each call of `write` is one line.
impl Write for &LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.send(line, if self.lag.is_behind.load(Ordering::Relaxed) { Duration::ZERO } else { MAX_WAIT });
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn write_lines(queue: &Receiver<Line>, lag: &Lag, mut output: impl Write) {
    while let Ok(first) = queue.recv() {
        for (line, _done) in [first].into_iter().chain(queue.try_iter()) {
            write_all(&mut output, &line);
            if let count @ 1.. = lag.omitted.swap(0, Ordering::Relaxed) {
                let report = format!("tidelog: {count} log lines were omitted, because standard error was blocked\n");
                write_all(&mut output, report.as_bytes());
            }
        }
        lag.is_behind.store(false, Ordering::Relaxed);
    }
}

/// Waits while the output is full. Ignores other errors, since there is no other place to report them.
fn write_all(output: &mut impl Write, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match output.write(bytes) {
            Ok(written @ 1..) => bytes = &bytes[written..],
            Err(err) if matches!(err.kind(), WouldBlock | Interrupted) => std::thread::sleep(BACKOFF),
            _ => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn a_blocked_output_blocks_no_caller_and_each_line_is_written_or_counted() {
        [false, true].into_iter().for_each(assert_written_or_counted);
    }

    fn assert_written_or_counted(is_non_blocking: bool) {
        let (reader, output) = UnixStream::pair().unwrap();
        output.set_nonblocking(is_non_blocking).unwrap();
        let writer = LogWriter::start(output).unwrap();
        let sent = 3 * MAX_QUEUED_LINES;
        for number in 0..sent {
            (&writer).write_all(format!("{number:0100}\n").as_bytes()).unwrap();
        }
        drop(writer);

        let lines = BufReader::new(reader).lines().map(Result::unwrap);
        let (reports, lines): (Vec<String>, Vec<String>) = lines.partition(|line| line.contains("omitted"));
        let omitted: usize = reports.iter().map(|line| line.split(' ').nth(1).unwrap().parse::<usize>().unwrap()).sum();
        assert!(lines.is_sorted() && lines.len() >= MAX_QUEUED_LINES && omitted > 0);
        assert_eq!(lines.len() + omitted, sent);
    }
}

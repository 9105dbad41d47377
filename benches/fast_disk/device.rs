//! A storage device with a latency, a bandwidth and a queue depth.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::thread::sleep;
use std::time::{Duration, Instant};

use disk::Device;
use model::Mutex;

const PAGE_BYTES: u64 = 4096;

/// The figures of a storage device.
#[derive(Clone, Copy, Debug)]
pub(super) struct Speed {
    /// The time that each command takes besides its bytes. A sync ends with a command that flushes the device's cache.
    pub(super) latency: Duration,
    /// The bytes per second that all commands share.
    pub(super) bandwidth: u64,
    /// The number of commands in progress at once.
    pub(super) queue_depth: usize,
    /// The bytes per second that one thread copies into the page cache.
    pub(super) copy_rate: u64,
}

/// The timing of one disk. Commands transfer their bytes in the order of their submission. Reads take no time.
pub(super) struct QueuedDevice {
    speed: Speed,
    schedule: Mutex<Schedule>,
    files: Mutex<BTreeMap<u64, Cached>>,
}

struct Schedule {
    /// The time from which each place in the queue is free.
    places: BinaryHeap<Reverse<Instant>>,
    /// The end of the last transfer.
    idle_from: Instant,
}

/// The state of a file in the page cache.
#[derive(Default)]
struct Cached {
    /// The bytes whose write-back has not begun.
    dirty_bytes: u64,
    /// The end of the write-back of the others.
    written_at: Option<Instant>,
}

impl QueuedDevice {
    pub(super) fn new(speed: Speed) -> Self {
        let now = Instant::now();
        let places = vec![Reverse(now); speed.queue_depth].into();
        QueuedDevice { speed, schedule: Mutex::new(Schedule { places, idle_from: now }), files: Mutex::default() }
    }
}

impl Device for QueuedDevice {
    fn write(&self, file: u64, bytes: u64) {
        sleep(time_for(bytes, self.speed.copy_rate));
        self.files.lock().entry(file).or_default().dirty_bytes += bytes;
    }

    fn start_write_back(&self, file: u64, max_bytes: u64) {
        if let Some(file) = self.files.lock().get_mut(&file).filter(|file| file.dirty_bytes > 0) {
            let bytes = file.dirty_bytes.min(max_bytes);
            file.dirty_bytes -= bytes;
            file.written_at = Some(self.schedule.lock().submit(bytes.next_multiple_of(PAGE_BYTES), self.speed));
        }
    }

    fn wait_for_write_back(&self, file: u64) {
        let end = self.files.lock().get(&file).and_then(|file| file.written_at);
        end.into_iter().for_each(sleep_until);
    }

    fn flush(&self) {
        let end = self.schedule.lock().submit(0, self.speed);
        sleep_until(end);
    }
}

impl Schedule {
    /// Returns the time at which a command ends.
    fn submit(&mut self, bytes: u64, speed: Speed) -> Instant {
        let now = Instant::now();
        let mut end = self.places.pop().map_or(now, |Reverse(free_from)| free_from.max(now)) + speed.latency;
        if bytes > 0 {
            end = end.max(self.idle_from) + time_for(bytes, speed.bandwidth);
            self.idle_from = end;
        }
        self.places.push(Reverse(end));
        end
    }
}

fn time_for(bytes: u64, bytes_per_second: u64) -> Duration {
    Duration::from_secs_f64(bytes as f64 / bytes_per_second as f64)
}

fn sleep_until(time: Instant) {
    sleep(time.saturating_duration_since(Instant::now()));
}

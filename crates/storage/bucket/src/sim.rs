//! A simulated object store in memory.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use model::{Mutex, Random};

use crate::bucket::Bucket;
use crate::keys::Keys;
use crate::store::{Condition, Parts, Reading, Store, Version};

/// An object store for tests, which fails as real ones do: it is unreachable, it loses a response, or it executes a
/// request late or twice.
#[derive(Default)]
pub struct SimStore {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    objects: BTreeMap<String, (Bytes, Version)>,
    is_unreachable: bool,
    ignores_conditions: bool,
    lost_responses: u32,
    delayed_writes: u32,
    duplicated_writes: u32,
    /// The writes that are still on their way to the store.
    in_flight: Vec<Write>,
    /// Objects whose names contain this string can't be deleted.
    protected: Option<String>,
    reads: u64,
    writes: u64,
    written_bytes: u64,
}

#[derive(Clone)]
struct Write {
    name: String,
    bytes: Bytes,
    /// The version that the object must have, if the write has a condition.
    expected: Option<Option<Version>>,
}

impl SimStore {
    /// Returns a bucket without keys on this store.
    pub fn bucket(self: &Arc<Self>) -> Bucket {
        let random: Arc<dyn Random> = Arc::new(model::SystemRandom);
        Bucket::new(self.clone(), Keys::default(), random)
    }

    /// Makes every call fail from now on, or no longer.
    pub fn set_unreachable(&self, is_unreachable: bool) {
        self.state.lock().is_unreachable = is_unreachable;
    }

    /// Executes conditional writes without checking their conditions from now on, as some servers do.
    pub fn ignore_conditions(&self) {
        self.state.lock().ignores_conditions = true;
    }

    /// Denies the deletion of objects whose names contain a string, or no longer.
    pub fn protect(&self, part_of_name: Option<&str>) {
        self.state.lock().protected = part_of_name.map(str::to_owned);
    }

    /// Makes the next `count` writes and deletions return an error after they have taken effect.
    pub fn lose_responses(&self, count: u32) {
        self.state.lock().lost_responses = count;
    }

    /// Makes the next `count` writes time out. They take effect at [`deliver`](Self::deliver).
    pub fn delay_writes(&self, count: u32) {
        self.state.lock().delayed_writes = count;
    }

    /// Executes the next `count` writes a second time at [`deliver`](Self::deliver).
    pub fn duplicate_writes(&self, count: u32) {
        self.state.lock().duplicated_writes = count;
    }

    /// Executes the delayed and duplicated writes.
    pub fn deliver(&self) {
        let mut state = self.state.lock();
        for write in std::mem::take(&mut state.in_flight) {
            drop(state.execute(write)); // nobody waits for the response
        }
    }

    /// Returns the names of the objects below a folder.
    pub fn names(&self, folder: &str) -> Vec<String> {
        self.state.lock().objects.keys().filter(|name| is_below(name, folder)).cloned().collect()
    }

    /// Deletes an object without any of the simulated failures.
    pub fn remove(&self, name: &str) {
        self.state.lock().objects.remove(name);
    }

    /// Returns the number of reads so far.
    pub fn reads(&self) -> u64 {
        self.state.lock().reads
    }

    /// Returns the number of bytes written so far.
    pub fn written_bytes(&self) -> u64 {
        self.state.lock().written_bytes
    }
}

impl State {
    fn check_reachable(&self) -> io::Result<()> {
        if self.is_unreachable { Err(timeout("the object store is unreachable")) } else { Ok(()) }
    }

    fn execute(&mut self, Write { name, bytes, expected }: Write) -> io::Result<Version> {
        let found = self.objects.get(&name).map(|(_, version)| version);
        if !self.ignores_conditions && expected.is_some_and(|expected| expected.as_ref() != found) {
            return Err(io::Error::new(ErrorKind::AlreadyExists, format!("{name} was changed by another writer")));
        }
        self.writes += 1;
        self.written_bytes += bytes.len() as u64;
        let version = Version { etag: Some(self.writes.to_string()), generation: None };
        self.objects.insert(name, (bytes, version.clone()));
        Ok(version)
    }

    fn respond<T>(&mut self, result: io::Result<T>) -> io::Result<T> {
        if take_one(&mut self.lost_responses) { Err(timeout("the object store's response was lost")) } else { result }
    }
}

impl Store for SimStore {
    fn put(&self, name: &str, parts: Parts<'_>) -> io::Result<()> {
        let parts: Vec<Bytes> = parts.collect::<io::Result<_>>()?;
        self.put_if(name, parts.concat().into(), Condition::None).map(drop)
    }

    fn put_if(&self, name: &str, bytes: Bytes, condition: Condition<'_>) -> io::Result<Version> {
        let expected = match condition {
            Condition::None => None,
            Condition::Absent => Some(None),
            Condition::Matches(version) => Some(Some(version.clone())),
        };
        let (write, mut state) = (Write { name: name.to_owned(), bytes, expected }, self.state.lock());
        state.check_reachable()?;
        if take_one(&mut state.delayed_writes) {
            state.in_flight.push(write);
            return Err(timeout("the object store did not respond in time"));
        }
        if take_one(&mut state.duplicated_writes) {
            state.in_flight.push(write.clone());
        }
        let result = state.execute(write);
        state.respond(result)
    }

    fn get(&self, name: &str) -> io::Result<(Bytes, Version)> {
        let mut state = self.state.lock();
        state.reads += 1;
        state.check_reachable()?;
        state.objects.get(name).cloned().ok_or_else(|| io::Error::new(ErrorKind::NotFound, name.to_owned()))
    }

    fn read(&self, name: &str, range: Range<u64>) -> Reading {
        let read = self.get(name).and_then(|(object, _)| {
            let (start, end) = (range.start as usize, (range.end as usize).min(object.len()));
            if start > end { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(object.slice(start..end)) }
        });
        Box::new(move || read)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        let mut state = self.state.lock();
        state.check_reachable()?;
        if state.protected.as_ref().is_some_and(|part| name.contains(part)) {
            return Err(io::Error::new(ErrorKind::PermissionDenied, format!("{name} is protected from deletion")));
        }
        state.objects.remove(name);
        state.respond(Ok(()))
    }

    fn list(&self, folder: &str, after: Option<&str>) -> io::Result<Vec<(String, u64)>> {
        let state = self.state.lock();
        state.check_reachable()?;
        let is_listed = |name: &str| is_below(name, folder) && after.is_none_or(|after| name > after);
        let objects = state.objects.iter().filter(|(name, _)| is_listed(name));
        Ok(objects.map(|(name, (bytes, _))| (name.clone(), bytes.len() as u64)).collect())
    }
}

fn is_below(name: &str, folder: &str) -> bool {
    folder.is_empty() || name.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

fn take_one(count: &mut u32) -> bool {
    count.checked_sub(1).map(|rest| *count = rest).is_some()
}

fn timeout(message: &'static str) -> io::Error {
    io::Error::new(ErrorKind::TimedOut, message)
}

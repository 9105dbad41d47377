//! Locks that ignore poisoning. A standard library lock returns an error once a thread has panicked while holding it. A
//! broker carries on instead, because its critical sections never leave a value partially updated.

use std::cell::RefCell;
use std::panic::Location;
use std::sync::{MutexGuard, PoisonError, RwLockReadGuard, RwLockWriteGuard, TryLockError};

/// A [`std::sync::Mutex`] whose methods return no errors.
#[derive(Debug, Default)]
pub struct Mutex<T: ?Sized>(std::sync::Mutex<T>);

impl<T> Mutex<T> {
    /// Creates a lock.
    pub const fn new(value: T) -> Self {
        Mutex(std::sync::Mutex::new(value))
    }

    /// Returns the value.
    pub fn into_inner(self) -> T {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: ?Sized> Mutex<T> {
    /// Acquires the lock, blocking until it is available.
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        note_use(self);
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Acquires the lock, or returns `None` if it is already held.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        match self.0.try_lock() {
            Ok(guard) => Some(guard),
            Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
            Err(TryLockError::WouldBlock) => None,
        }
    }

    /// Returns the value without locking, since `&mut self` guarantees exclusive access.
    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A [`std::sync::RwLock`] whose methods return no errors.
#[derive(Debug, Default)]
pub struct RwLock<T: ?Sized>(std::sync::RwLock<T>);

impl<T> RwLock<T> {
    /// Creates a lock.
    pub const fn new(value: T) -> Self {
        RwLock(std::sync::RwLock::new(value))
    }
}

impl<T: ?Sized> RwLock<T> {
    /// Acquires a shared read lock, blocking while a writer holds the lock.
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        note_use(self);
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Acquires the exclusive write lock, blocking until it is available.
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        note_use(self);
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One acquisition of a lock.
#[derive(Clone, Copy, Debug)]
pub struct LockUse {
    /// The address of the lock.
    pub lock: usize,
    /// The code that has acquired it.
    pub caller: &'static Location<'static>,
}

thread_local! {
    static USES: RefCell<Option<Vec<LockUse>>> = const { RefCell::new(None) };
}

/// Runs `work`, and returns the locks that this thread has acquired meanwhile. Only builds with debug assertions record them.
pub fn record_locks(work: impl FnOnce()) -> Vec<LockUse> {
    USES.set(Some(Vec::new()));
    work();
    USES.take().unwrap_or_default()
}

#[inline]
#[track_caller]
fn note_use<T: ?Sized>(lock: &T) {
    if cfg!(debug_assertions) {
        let used = LockUse { lock: std::ptr::from_ref(lock).addr(), caller: Location::caller() };
        // The destructors of other thread-local values may acquire locks after this one is gone.
        USES.try_with(|uses| uses.borrow_mut().as_mut().map(|uses| uses.push(used))).ok();
    }
}

//! A map that requests read without a lock. Even a read lock would make all cores write to one cache line.

use std::borrow::Borrow;
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use imbl::OrdMap;
use model::Mutex;

/// A map whose changes are rare. Each one publishes a new version, which shares most of its memory with the last.
pub struct ReadMostly<K, V> {
    current: ArcSwap<OrdMap<K, V>>,
    changing: Mutex<()>,
}

impl<K, V> Default for ReadMostly<K, V> {
    fn default() -> Self {
        ReadMostly { current: ArcSwap::from_pointee(OrdMap::new()), changing: Mutex::default() }
    }
}

impl<K: Ord + Clone, V: Clone> ReadMostly<K, V> {
    /// Returns a key's value.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.load().get(key).cloned()
    }

    /// Returns the current version, which later changes leave as it is. It usually changes no reference count.
    pub fn load(&self) -> Guard<Arc<OrdMap<K, V>>> {
        self.current.load()
    }

    /// Changes the map, after all other changes have ended.
    pub fn change<R>(&self, change: impl FnOnce(&mut OrdMap<K, V>) -> R) -> R {
        let _changing = self.changing.lock();
        let mut map = OrdMap::clone(&self.current.load());
        let result = change(&mut map);
        if !map.ptr_eq(&self.current.load()) {
            self.current.store(Arc::new(map));
        }
        result
    }

    /// Removes the entries that match, and returns them.
    pub fn remove_if(&self, mut matches: impl FnMut(&K, &V) -> bool) -> Vec<(K, V)> {
        self.change(|map| {
            let keys: Vec<K> =
                map.iter().filter(|(key, value)| matches(key, value)).map(|(key, _)| key.clone()).collect();
            keys.iter().filter_map(|key| map.remove_with_key(key)).collect()
        })
    }
}

//! A map from keys to the offsets of their last records, in bounded memory.

use std::hash::Hasher;

use siphasher::sip128::{Hasher128, SipHasher13};

/// Bytes of a slot: a hash of 16 bytes and an offset of 8, as in Kafka's `SkimpyOffsetMap`.
const SLOT_BYTES: u64 = 24;

/// The minimum number of slots, unless the map is for no keys. It ensures that at least one key fits.
const MIN_SLOTS: u64 = 16;

/// An open-addressing hash table that stores hashes of keys instead of the keys.
///
/// Two keys with the same hash would count as one key, and the last record of one of them would be lost. The hash has
/// 128 bits: among a billion keys the chance of a collision is below 1 in 10^20. The hash is SipHash with a random seed
/// for each pass, so nobody can construct keys that collide. For MD5, which Kafka uses here, this is possible.
/// (SipHash-1-3 is also about five times as fast for short keys.)
pub(super) struct KeyMap {
    /// Each slot holds the two halves of a hash, and the offset plus one. The third value is 0 in a free slot, so that
    /// zeroed memory is an empty map.
    slots: Vec<[u64; 3]>,
    keys: usize,
    max_keys: usize,
    seed: [u8; 16],
}

impl KeyMap {
    /// Creates a map of at most `max_bytes`, for at most `max_keys` keys. `load` is the share of the slots that may be
    /// filled.
    pub(super) fn new(max_bytes: u64, load: f64, max_keys: u64, seed: [u8; 16]) -> Self {
        let load = load.clamp(0.1, 0.95);
        let needed = (max_keys as f64 / load) as u64 + 1;
        let slots = if max_keys == 0 { 0 } else { needed.min(max_bytes / SLOT_BYTES).max(MIN_SLOTS) };
        let slots = usize::try_from(slots).unwrap_or(usize::MAX / 64);
        KeyMap { slots: vec![[0; 3]; slots], keys: 0, max_keys: (slots as f64 * load) as usize, seed }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keys == 0
    }

    /// Stores `offset` as the last offset of `key`. Returns false if the key is new and there is no room for it.
    pub(super) fn insert(&mut self, key: &[u8], offset: i64) -> bool {
        if self.slots.is_empty() {
            return false;
        }
        let hash = self.hash(key);
        let slot = self.slot_of(hash);
        if self.slots[slot][2] == 0 {
            if self.keys == self.max_keys {
                return false;
            }
            self.keys += 1;
        }
        self.slots[slot] = [hash[0], hash[1], offset as u64 + 1];
        true
    }

    /// Returns the last offset of `key`.
    pub(super) fn get(&self, key: &[u8]) -> Option<i64> {
        if self.keys == 0 {
            return None;
        }
        let [_, _, offset] = self.slots[self.slot_of(self.hash(key))];
        offset.checked_sub(1).map(|offset| offset as i64)
    }

    fn hash(&self, key: &[u8]) -> [u64; 2] {
        let mut hasher = SipHasher13::new_with_key(&self.seed);
        hasher.write(key);
        let hash = hasher.finish128();
        [hash.h1, hash.h2]
    }

    /// Returns the slot that holds this hash, or the free slot for it.
    fn slot_of(&self, hash: [u64; 2]) -> usize {
        // The high bits of the product spread the hashes evenly over any number of slots, without a division.
        let mut slot = ((u128::from(hash[0]) * self.slots.len() as u128) >> 64) as usize;
        while self.slots[slot][2] != 0 && self.slots[slot][..2] != hash {
            slot = if slot + 1 == self.slots.len() { 0 } else { slot + 1 };
        }
        slot
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn the_last_offset_of_each_key_is_known() {
        let mut map = KeyMap::new(1 << 20, 0.9, 1000, [7; 16]);
        let mut model = BTreeMap::new();
        for offset in 0..3000_i64 {
            let key = (offset * offset % 1000).to_be_bytes();
            assert!(map.insert(&key, offset));
            model.insert(key, offset);
        }
        for key in (0..1000_i64).map(i64::to_be_bytes) {
            assert_eq!(map.get(&key), model.get(&key).copied());
        }
    }

    #[test]
    fn a_full_map_takes_known_keys_only() {
        let mut map = KeyMap::new(SLOT_BYTES * 20, 0.5, 1000, [7; 16]);
        for key in 0..10_u8 {
            assert!(map.insert(&[key], i64::from(key)));
        }
        assert!(!map.insert(&[10], 10));
        assert!(map.insert(&[3], 11));
        assert_eq!((map.get(&[3]), map.get(&[10])), (Some(11), None));
    }

    #[test]
    fn a_map_for_no_keys_takes_no_memory() {
        let map = KeyMap::new(1 << 30, 0.9, 0, [7; 16]);
        assert_eq!((map.slots.capacity(), map.get(b"key")), (0, None));
    }
}

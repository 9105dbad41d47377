//! Merges items of a request that have the same key.

use std::collections::BTreeMap;

/// Keeps the last item of each key, at the position of the first. Kafka's broker does the same by reading a list into a
/// map.
pub(crate) fn last_of_each<K: Ord + Clone, T>(items: impl IntoIterator<Item = (K, T)>) -> Vec<(K, T)> {
    let items: Vec<(K, T)> = items.into_iter().collect();
    if items.is_sorted_by(|(key, _), (next, _)| key < next) {
        return items; // as clients send them
    }
    let mut places: BTreeMap<K, usize> = BTreeMap::new();
    let mut distinct: Vec<(K, T)> = Vec::new();
    for (key, item) in items {
        match places.get(&key) {
            Some(&place) => distinct[place].1 = item,
            None => {
                places.insert(key.clone(), distinct.len());
                distinct.push((key, item));
            }
        }
    }
    distinct
}

/// Groups items by key. Groups and items keep the order in which they first appear.
pub(crate) fn grouped<K: Ord + Clone, T>(items: impl IntoIterator<Item = (K, T)>) -> Vec<(K, Vec<T>)> {
    let mut places: BTreeMap<K, usize> = BTreeMap::new();
    let mut groups: Vec<(K, Vec<T>)> = Vec::new();
    for (key, item) in items {
        let place = *places.entry(key.clone()).or_insert(groups.len());
        if place == groups.len() {
            groups.push((key, Vec::new()));
        }
        groups[place].1.push(item);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_of_each_key_stands_where_the_first_did() {
        assert_eq!(last_of_each([('b', 1), ('a', 2), ('b', 3), ('c', 4)]), [('b', 3), ('a', 2), ('c', 4)]);
    }

    #[test]
    fn groups_keep_the_order_of_their_items() {
        assert_eq!(grouped([('b', 1), ('a', 2), ('b', 3)]), [('b', vec![1, 3]), ('a', vec![2])]);
    }
}

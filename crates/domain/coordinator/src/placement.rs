//! Chooses the partition of an internal topic for a group (`__consumer_offsets`; for a share group also
//! `__share_group_state`) or a transactional id (`__transaction_state`). The choice can't change: stored state would
//! not be found again.

/// Returns the partition, of `partitions`, that has the state of `name`. The leader of this partition is the
/// coordinator for `name`.
///
/// As in Kafka, it is Java's hash of the name (over UTF-16 units) without its sign, modulo the number of partitions.
///
/// # Panics
/// If `partitions` is not positive.
pub fn partition_for(name: &str, partitions: i32) -> i32 {
    assert!(partitions > 0, "a topic has at least one partition");
    let hash = name.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    let positive = if hash == i32::MIN { 0 } else { hash.abs() };
    positive % partitions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_kept_where_kafka_keeps_it() {
        // Computed in Java as Math.abs("...".hashCode()) % 50.
        assert_eq!(partition_for("", 50), 0);
        assert_eq!(partition_for("group-id", 50), 13);
        assert_eq!(partition_for("console-consumer-12345", 50), 6);
        assert_eq!(partition_for("grüße-\u{1F600}", 50), 27);
    }

    #[test]
    fn the_one_hash_without_a_positive_twin_maps_to_partition_zero() {
        assert_eq!(partition_for("polygenelubricants", 50), 0, "its Java hash is Integer.MIN_VALUE");
    }
}

//! Records of `__consumer_offsets` and `__share_group_state`. No decoder may panic.

use coordinator::schema::*;
use share::schema::*;

/// Checks that a value is the same after it was encoded and decoded again.
macro_rules! same_again {
    ($bytes:ident, $($decode:ident $encode:ident;)*) => {$(
        if let Ok(value) = $decode($bytes) {
            let encoded = $encode(&value);
            assert_eq!($decode(&encoded).expect("what was encoded can be decoded"), value);
        }
    )*};
}

pub(crate) fn run(bytes: &[u8]) {
    drop(Key::decode(bytes));
    drop(decode_consumer_group(bytes));
    drop(decode_target_epoch(bytes));
    drop(decode_share_group(bytes));
    drop(decode_share_key(bytes));
    drop(decode_share_leader(bytes));
    drop(decode_assignment(bytes));
    drop(decode_subscription(bytes));
    same_again! {
        bytes,
        decode_group encode_group;
        decode_offset encode_offset;
        decode_consumer_member encode_consumer_member;
        decode_target encode_target;
        decode_current encode_current;
        decode_pattern encode_pattern;
        decode_share_member encode_share_member;
        decode_share_current encode_share_current;
        decode_share_state encode_share_state;
    }
}

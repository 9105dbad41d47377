//! Tests of the room on the disk: what is admitted, and what is kept for the broker itself.

use disk::SimDisk;

use super::*;

const MIB: u64 = 1 << 20;

fn room() -> DiskSpace {
    DiskSpace::new(Arc::new(SimDisk::new(1)), PathBuf::new(), 32 * MIB)
}

fn admits(room: &DiskSpace, bytes: u64) -> bool {
    room.admit(bytes as usize).is_ok()
}

#[test]
fn a_follower_uses_half_of_the_reserve_and_reports_that_at_once() {
    let room = room();
    room.set_available(36 * MIB, false);
    assert!(room.admit_from_reserve(2 << 20) && !room.is_full());
    assert!(room.admit_from_reserve(8 << 20) && room.is_full());
    assert!(!room.admit_from_reserve(1));
}

#[test]
fn writes_admitted_between_two_checks_leave_the_reserve_free() {
    let room = room();
    room.set_available(36 * MIB, false); // each byte goes to the journal and to a segment
    assert!(admits(&room, MIB) && admits(&room, MIB - 1));
    assert!(!admits(&room, 2), "that would be a byte of the reserve");
    assert!(!admits(&room, 1), "full until the next look");
    room.set_available(48 * MIB, false);
    assert!(admits(&room, 8 * MIB));
}

#[test]
fn a_full_disk_has_room_again_when_it_has_a_little_more_than_the_reserve() {
    let room = room();
    room.set_available(31 * MIB, false);
    assert!(!admits(&room, 1));
    room.set_available(33 * MIB, false);
    assert!(!admits(&room, 1));
    room.set_available(34 * MIB, false);
    assert!(admits(&room, 1));
    room.set_available(34 * MIB, true);
    assert!(!admits(&room, 1), "the journal gets no file");
    *room.journal_error.lock() = Some("Permission denied".to_owned());
    assert_eq!(room.admit(1).unwrap_err(), "the broker's journal can't make its next file");
}

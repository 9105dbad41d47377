//! Tests of holes that no replica can repair: copying a log around them, and replacing them.

use std::sync::Arc;

use bytes::Bytes;
use disk::{Disk, SimDisk};
use record::{BatchView, Marker};

use super::common::*;
use crate::{AbortedTransaction, LogSettings, PartitionLog, Repaired, Transfer};

const LOG: &str = "00000000000000000000.log";

/// Returns a log with one segment of ten batches, and these batches. The `corrupt` ones have lost their header.
fn with_holes(disk: &SimDisk, corrupt: &[u64]) -> (PartitionLog, Vec<Bytes>) {
    let log = new_log(disk, LogSettings::default());
    let batches = fill(&log, 10, 100);
    log.begin_checkpoint().1.run().unwrap();
    for batch in corrupt {
        disk.flip_bit(&path(LOG), batch * batches[0].len() as u64 + 8, 7).unwrap();
    }
    log.fence_corruption(0).unwrap();
    (log, batches)
}

/// Makes `log` a copy of `source`.
fn copy((source, source_disk): (&PartitionLog, &SimDisk), (log, disk): (&PartitionLog, &SimDisk)) {
    let (theirs, stage) = (source.describe().unwrap(), "topics/stage".as_ref());
    let mut transfer = Transfer::begin(Arc::new(disk.clone()), Some(log), &theirs, stage, "tag").unwrap();
    while let Some(piece) = transfer.next() {
        transfer.take(&piece.read(source_disk, source.dir(), 150).unwrap()).unwrap();
    }
    log.adopt(&theirs, stage, "tag").unwrap();
}

#[test]
fn a_copy_has_only_those_holes_of_its_source_that_it_needed_and_they_can_be_repaired() {
    let source_disk = new_disk(1);
    let (source, batches) = with_holes(&source_disk, &[0, 4, 5, 9]);
    for (had, holes) in [(0, vec![0..1, 4..6, 9..10]), (2, vec![4..6, 9..10]), (5, vec![5..6, 9..10])] {
        let disk = new_disk(2);
        let log = new_log(&disk, LogSettings::default());
        batches[..had].iter().for_each(|batch| append(&log, batch));
        copy((&source, &source_disk), (&log, &disk));
        assert_eq!(log.corrupt_ranges(), holes);
        assert_eq!(read(&log, 6, usize::MAX), batches[6..9].concat());
        for hole in log.holes() {
            let intact = batches[hole.start.from as usize..].concat();
            assert_eq!(log.repair(&hole.start, &intact).unwrap(), Repaired::Closed);
        }
        assert_eq!(log.first_hole(0).unwrap(), None);
        assert_eq!(read(&log, 0, usize::MAX), batches.concat());
    }
}

#[test]
fn a_hole_at_the_end_of_the_file_does_not_include_the_write_buffer() {
    let (log, _) = with_holes(&new_disk(1), &[9]);
    fill(&log, 1, 100);
    log.fence_corruption(0).unwrap();
    assert_eq!(log.holes()[0].offsets(), 9..10);
}

#[test]
fn substitutes_replace_the_holes_of_the_active_segment_and_keep_the_markers_of_aborted_transactions() {
    let disk = new_disk(1);
    let (log, batches) = with_holes(&disk, &[3, 4, 5, 6, 9]);
    let buffered = fill(&log, 1, 100);
    let aborted = [AbortedTransaction { producer_id: 7, first_offset: 0, last_offset: 5 }];
    let fills =
        log.holes().into_iter().map(|hole| (hole.clone(), vec![log.substitute_batches(hole.offsets(), &aborted)]));
    let fills: Vec<_> = fills.collect();
    assert_eq!(log.repair(&fills[0].0.start, &fills[0].1[0]).unwrap(), Repaired::DoesNotFit);
    assert!(log.replace_holes(&fills, disk.available_bytes(log.dir()).unwrap()).unwrap_err().is_disk_full());
    log.replace_holes(&fills, 0).unwrap();
    let later = fill(&log, 1, 100);

    let (description, job) = log.begin_checkpoint();
    job.run().unwrap();
    let log = PartitionLog::restore(files(&disk.restart(1)), DIR.into(), LogSettings::default(), &description);
    assert_eq!(log.first_hole(0).unwrap(), None);
    let all = read(&log, 0, usize::MAX);
    let (substitutes, others): (Vec<_>, Vec<_>) = BatchView::all(&all).partition(|batch| crate::is_substitute(batch));
    let outline = |batch: &BatchView<'_>| (batch.base_offset(), batch.last_offset(), Marker::commits_of(batch));
    let expected = [(3, 4, None), (5, 5, Some(false)), (6, 6, None), (9, 9, None)];
    assert_eq!(substitutes.iter().map(outline).collect::<Vec<_>>(), expected);
    let intact = [&batches[..3], &batches[7..9], &buffered, &later].concat();
    assert_eq!(others.iter().map(BatchView::bytes).collect::<Vec<_>>(), intact);
}

#[test]
fn batches_that_are_still_in_memory_make_no_hole() {
    let disk = new_disk(1);
    let (log, _) = with_holes(&disk, &[]);
    fill(&log, 2, 100);
    log.fence_corruption(0).unwrap();
    assert_eq!((log.first_hole(0).unwrap(), log.corrupt_ranges()), (None, Vec::new()));
}

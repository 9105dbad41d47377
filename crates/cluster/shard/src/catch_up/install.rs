//! Installs a fetched state in place of the member's own state. This is Raft's InstallSnapshot.
//!
//! All parts of the machine's state are replaced here. A new part must be added here too, and to the
//! [description](super::offer) that the leader sends.

use std::collections::BTreeSet;
use std::io;

use model::PartitionId;
use raft::Applied;

use super::offer::{Offer, Offered, OfferedState};
use crate::entry::OpenPartition;
use crate::fsm::Machine;

impl Machine {
    /// Replaces this member's state with the fetched state. The change is written as a checkpoint, and takes effect on
    /// disk when the manifest is committed. A crash before the commit leaves the old state, plus files that no manifest
    /// references. After an error the state in memory is partly old and partly new, and the Raft group must stop.
    pub(crate) fn install_offer(&mut self, applied: Applied, offer: &[u8]) -> io::Result<()> {
        let Offer { pin, .. } = Offer::decode(offer)?;
        let fetched = self.stage.take_fetched(pin);
        let OfferedState { clock_ms, level, image_version, partitions, spare_objects } =
            fetched.ok_or_else(|| io::Error::other("it was not fetched"))?;
        let disk = self.files.disk().clone();
        self.stage.begin_install(&*disk)?; // from here on, no fetch can change the files
        self.waits = None; // the fetched state includes the entry that waited for the disk
        self.unsaved().replace(); // a checkpoint that is running must not bring the old state back
        self.set_clock(clock_ms);
        self.level = level;
        self.view.set_image_version(image_version);
        self.term = applied.id.term;
        let offered: BTreeSet<PartitionId> = partitions.iter().map(|offered| offered.id).collect();
        let gone = self.partitions.keys().filter(|id| !offered.contains(id)).copied().collect();
        self.close_partitions(gone);
        for offered in partitions {
            self.install_partition(offered, &pin.tag())?;
        }
        self.replace_spare_objects(spare_objects);
        self.begin_checkpoint(applied)()?;
        self.view.announce();
        if let Err(err) = self.stage.clear(&*disk) {
            tracing::warn!(
                raft_group = %self.group,
                %err,
                "the fetched state could not be deleted; the broker retries"
            );
        }
        Ok(())
    }

    fn install_partition(&mut self, offered: Offered, tag: &str) -> io::Result<()> {
        let stage = self.stage.installing(&offered.replica());
        let Offered { id, record, groups } = offered;
        if self.partitions.get(&id).is_some_and(|state| state.partition.arrival != record.arrival) {
            self.close_partition(id); // the partition went to another shard and came back, so it has other files
        }
        let placement = record.placement();
        if !self.partitions.contains_key(&id) {
            let open = OpenPartition {
                id,
                topic: record.topic,
                settings: record.settings.clone(),
                epoch_base: placement.epoch_base.epoch,
                start_offset: record.log.log_start,
                is_mirror: placement.mirror.is_some(),
                is_recreated: false, // `record.arrival` names the directory
            };
            self.create_partition(open, record.arrival, placement.move_state);
        }
        let Some(state) = self.partitions.get_mut(&id) else { return Ok(()) };
        let partition = state.partition.clone();
        partition.log.adopt(&record.log, &stage, tag).map_err(io::Error::other)?;
        partition.configure(record.settings.clone());
        *partition.placement() = placement;
        state.settings = record.settings;
        state.producers = record.producers;
        partition.change_transactions(|transactions| *transactions = record.transactions);
        if let Some(mut store) = partition.coordinator_store() {
            let records: Vec<(&[u8], &[u8])> = groups.iter().map(|(key, value)| (&key[..], &value[..])).collect();
            store.take_over(&records).map_err(io::Error::other)?;
        }
        let delay_ms = state.settings.file_delete_delay_ms;
        self.unsaved().dropped(partition.log.take_dropped(), delay_ms);
        self.dirty.insert(id);
        partition.changed();
        self.view.insert(partition); // also updates which partitions are moving
        Ok(())
    }
}

//! Tests a group that continues with forced voters after it has lost its majority.

use std::collections::BTreeSet;
use std::time::Duration;

use disk::SimDisk;
use raft::MemberId;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::support::{GROUP, entries, open_journal};

async fn force_voters(disk: &SimDisk, me: MemberId, voters: &BTreeSet<MemberId>) {
    let journal = open_journal(disk, std::sync::Arc::new(model::Inline)).unwrap();
    raft::force_voters(&journal.group(GROUP), None, me, voters.clone()).await.unwrap();
    journal.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_newest_survivor_leads_even_if_it_is_repaired_late() {
    let mut cluster = Cluster::found(1, 5).await;
    let (newest, _) = cluster.leader().await;
    let behind = newest % 5 + 1;
    cluster.brokers[&newest].write(0..10).await;
    cluster.applied_everywhere(10).await;
    let behind_disk = cluster.cut_power(behind, 1).await;
    cluster.brokers[&newest].write(10..20).await;
    let newest_disk = cluster.cut_power(newest, 1).await;
    for lost in (1..=5).filter(|broker| ![newest, behind].contains(broker)) {
        cluster.cut_power(lost, 1).await;
    }

    let survivors = cluster.voters(&[newest, behind]);
    force_voters(&behind_disk, cluster.voter(behind), &survivors).await;
    cluster.start_broker(behind, &behind_disk).await;
    cluster.start_broker(newest, &newest_disk).await;
    assert!(timeout(Duration::from_secs(10), cluster.leader()).await.is_err(), "one survivor is not repaired");

    let newest_disk = cluster.cut_power(newest, 2).await;
    force_voters(&newest_disk, cluster.voter(newest), &survivors).await;
    cluster.start_broker(newest, &newest_disk).await;
    timeout(Duration::from_secs(10), cluster.applied_everywhere(20)).await.expect("both have all entries");
    assert_eq!(cluster.brokers[&behind].entries(), entries(0..20));
    cluster.stop().await;
}

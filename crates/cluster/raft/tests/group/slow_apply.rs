//! Tests members whose state machine is slow or hangs, while their replication goes on.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::support::{GROUP, entries};

#[tokio::test(start_paused = true)]
async fn a_leader_keeps_its_lease_while_its_state_machine_is_slow() {
    let cluster = Cluster::start().await;
    let before = cluster.leader().await;
    let leader = &cluster.brokers[&before.0];
    leader.worker.0.send_replace(true);
    let proposal = leader.propose(0..1).await.remove(0);
    sleep(Duration::from_millis(1500)).await;
    assert!(leader.group.holds_lease() && leader.entries().is_empty());
    assert_eq!(cluster.brokers[&(before.0 % 3 + 1)].entries(), entries(0..1), "a follower is ahead");
    assert!(leader.group.is_applying());
    leader.worker.0.send_replace(false);
    assert_eq!(proposal.await.unwrap().1, 1);
    assert!(!leader.group.is_applying());
    assert_eq!(cluster.leader().await, before);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_state_machine_hangs_is_replaced_and_leads_again_only_after_it_has_recovered() {
    let cluster = Cluster::start().await;
    let (old, _) = cluster.leader().await;
    let hung = &cluster.brokers[&old];
    hung.worker.0.send_replace(true);
    let (begun, _proposal) = (Instant::now(), hung.propose(0..1).await);
    let new = tokio::time::timeout(Duration::from_secs(60), cluster.leader_other_than(old)).await.unwrap();
    assert!(begun.elapsed() < Duration::from_secs(4), "{:?}", begun.elapsed());
    cluster.brokers[&new].write(1..5).await;
    assert!(cluster.group(new).transfer_leadership(&cluster.voters(&[old])).await.is_err());

    hung.worker.0.send_replace(false);
    cluster.applied_everywhere(5).await;
    assert_eq!(hung.entries(), entries(0..5));
    cluster.group(new).transfer_leadership(&cluster.voters(&[old])).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_has_not_kept_up_with_entries_that_wait_for_its_state_machine() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    let follower = &cluster.brokers[&(leader % 3 + 1)];
    follower.worker.0.send_replace(true);
    cluster.brokers[&leader].write(0..1).await;
    sleep(Duration::from_secs(1)).await;
    assert!(follower.group.kept_up_ago().is_none_or(|ago| ago >= Duration::from_millis(900)));
    follower.worker.0.send_replace(false);
    cluster.applied_everywhere(1).await;
    assert!(follower.group.kept_up_ago().unwrap() < Duration::from_millis(200));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn applied_entries_leave_memory_unless_a_follower_lacks_them() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    let (follower, absent) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let write = async |number| {
        let index = cluster.brokers[&leader].write(number..number + 1).await[0].0.index;
        sleep(Duration::from_millis(200)).await;
        index
    };
    let in_memory = |index| [leader, follower].map(|at| cluster.brokers[&at].journal.group(GROUP).is_recent(index));
    let everywhere = write(0).await;
    cluster.board.cut_off(absent);
    let lacked = write(1).await;
    write(2).await;
    assert_eq!((in_memory(everywhere), in_memory(lacked)), ([false, false], [true, false]));
    cluster.stop().await;
}

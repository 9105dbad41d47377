//! Tests brokers that join, that come back with an empty disk, or that can't write the leader's image.

use std::sync::Arc;
use std::time::Duration;

use controller::{ClusterImage, Command, Controller, FenceBroker, Registration};
use disk::SimDisk;
use model::{BrokerId, ErrorCode, RaftGroupId};
use tokio::time::Instant;
use uuid::Uuid;

use crate::cluster::support::{Cluster, registration, spec};

/// Changes the members of the controller's group as the image says, as the leader's broker does.
async fn follow_image(leader: &Controller) {
    let image = leader.image();
    let (voters, learners) = (image.voters(RaftGroupId::CONTROLLER), image.learners(RaftGroupId::CONTROLLER));
    leader.group().set_members(&voters, &learners).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_nobody_knows_registers_and_follows_from_then_on() {
    let mut cluster = Cluster::start().await;
    cluster.start_broker(4, &SimDisk::new(4)).await;
    let (leader, joining) = (cluster.at(cluster.leader().await), cluster.at(4));
    leader.create_topics(vec![spec("before")], crate::allow_all).await.unwrap();
    let registering = tokio::spawn(async move { joining.register(registration(4)).await });
    leader.watch().wait_for(|image| image.broker(BrokerId(4)).is_some()).await.unwrap();
    assert!(!registering.is_finished(), "its own image is empty");
    follow_image(&leader).await;
    registering.await.unwrap().unwrap();
    let joined = cluster.at(4);
    assert!(joined.image().topic("before").is_some() && joined.image().broker(BrokerId(4)).is_some());
    joined.create_topics(vec![spec("after")], crate::allow_all).await.unwrap();
    cluster.image_is_everywhere().await;
    assert_eq!(leader.image(), joined.image());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_wiped_broker_is_a_voter_again_with_its_new_directory() {
    let mut cluster = Cluster::start().await;
    let (leader, wiped) = (cluster.leader().await, cluster.follower().await);
    cluster.cut_power(wiped, 1).await;
    let directory = Uuid::from_u128(99);
    cluster.start_wiped(wiped, directory).await;
    let registration = Registration::new(BrokerId(wiped), directory);
    let (leader, joining) = (cluster.at(leader), cluster.at(wiped));
    let begun = Instant::now();
    let rejected = joining.register(registration.clone()).await.unwrap_err();
    assert_eq!(rejected.code(), ErrorCode::DuplicateBrokerRegistration, "its old self may live");
    assert!(begun.elapsed() < Duration::from_secs(1), "it waits for a log that nobody sends");
    let epoch = leader.image().broker(BrokerId(wiped)).unwrap().epoch;
    let fence = FenceBroker { id: BrokerId(wiped), epoch, fenced: true, at_ms: None };
    leader.submit(Command::FenceBroker(fence)).await.unwrap();
    let registering = tokio::spawn(async move { joining.register(registration).await });
    let is_known = |image: &Arc<ClusterImage>| image.broker(BrokerId(wiped)).unwrap().directory == directory;
    leader.watch().wait_for(is_known).await.unwrap();
    follow_image(&leader).await;
    registering.await.unwrap().unwrap();
    assert_eq!(leader.group().members().all_voters(), leader.image().voters(RaftGroupId::CONTROLLER));
    assert_eq!(leader.image().controllers().len(), 3);
    cluster.stop().await;
}

/// Starts a cluster, and then a broker that must take the image, since the log no longer has the topic `before`. Returns
/// the cluster, its leader, and the disk of the new broker, which has the id 4.
async fn with_a_newcomer() -> (Cluster, Controller, SimDisk) {
    let mut cluster = Cluster::start().await;
    let leader = cluster.at(cluster.leader().await);
    leader.create_topics(vec![spec("before")], crate::allow_all).await.unwrap();
    cluster.image_is_everywhere().await;
    tokio::time::sleep(Duration::from_secs(1)).await; // heartbeats show that no member needs the log
    leader.checkpoint().await.unwrap(); // the log no longer has the topic
    let disk = SimDisk::new(4);
    cluster.start_broker(4, &disk).await;
    (cluster, leader, disk)
}

#[tokio::test(start_paused = true)]
async fn a_member_whose_disk_is_full_takes_the_image_once_there_is_space() {
    let (cluster, leader, disk) = with_a_newcomer().await;
    disk.set_capacity(Some(0));
    let joining = cluster.at(4);
    let registering = tokio::spawn(async move { joining.register(registration(4)).await });
    leader.watch().wait_for(|image| image.broker(BrokerId(4)).is_some()).await.unwrap();
    let following = tokio::spawn(async move { follow_image(&leader).await });
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(!registering.is_finished() && cluster.at(4).image().topic("before").is_none());
    disk.set_capacity(None);
    following.await.unwrap();
    registering.await.unwrap().unwrap();
    assert!(cluster.at(4).image().topic("before").is_some());
    cluster.stop().await;
}

/// The failure ends the member's Raft group, while its broker runs on.
#[tokio::test(start_paused = true)]
async fn a_member_that_fails_to_write_the_image_starts_again_and_takes_it() {
    let (cluster, leader, disk) = with_a_newcomer().await;
    disk.fail_syncs("groups", 2);
    let joining = cluster.at(4);
    let registering = tokio::spawn(async move { joining.register(registration(4)).await });
    leader.watch().wait_for(|image| image.broker(BrokerId(4)).is_some()).await.unwrap();
    follow_image(&leader).await;
    registering.await.unwrap().unwrap();
    leader.create_topics(vec![spec("after")], crate::allow_all).await.unwrap();
    cluster.image_is_everywhere().await;
    assert_eq!(leader.image(), cluster.at(4).image());
    cluster.stop().await;
}

//! Tests elections, leases and leadership transfers.

use std::sync::atomic::Ordering;
use std::time::Duration;

use model::BrokerId;
use raft::{ChangeError, Timings};
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, LATENCY};
use crate::support::{GROUP, entries, entry};

const SEEDS: u64 = 12;
/// The number of seeds for tests that take many simulated seconds, which cost real time too.
const FEW_SEEDS: u64 = 3;
/// The promised time from the death or freeze of a leader to the next leader.
const MAX_ELECTION_TIME: Duration = Duration::from_secs(2);

#[tokio::test(start_paused = true)]
async fn a_leader_whose_power_is_cut_is_replaced_within_two_seconds() {
    let mut worst = Duration::ZERO;
    for seed in 0..SEEDS {
        let mut cluster = Cluster::start_with(seed).await;
        let (old, _) = cluster.leader().await;
        cluster.brokers[&old].write(0..10).await;
        let cut = Instant::now();
        cluster.cut_power(old, seed).await;
        cluster.leader().await;
        worst = worst.max(cut.elapsed());
        cluster.stop().await;
    }
    assert!(worst < MAX_ELECTION_TIME, "{worst:?}");
}

/// The leader is cut off in both directions. A frozen leader behaves the same: it takes no part either.
#[tokio::test(start_paused = true)]
async fn a_stale_leaders_lease_ends_before_another_is_elected() {
    for seed in 0..SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (old, before) = cluster.leader().await;
        let cut = Instant::now();
        cluster.board.cut_off(old);
        loop {
            let elected = cluster.leading().into_iter().any(|(broker, _)| broker != old);
            assert!(!(elected && cluster.group(old).holds_lease()), "seed {seed}: two answer");
            if elected {
                break;
            }
            sleep(Duration::from_millis(1)).await;
        }
        assert!(cut.elapsed() < MAX_ELECTION_TIME, "seed {seed}: {:?}", cut.elapsed());
        cluster.board.heal();
        sleep(Duration::from_secs(1)).await;
        let status = *cluster.group(old).status().borrow();
        assert!(status.term > before.term && status.leader != Some(BrokerId(old)), "{status:?}");
        cluster.stop().await;
    }
}

/// Waits until another member leads, or for some seconds. The old leader must not answer at the same time. Returns true
/// if another leads.
async fn only_one_answers(cluster: &Cluster, old: i32) -> bool {
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(3) {
        let elected = cluster.leading().into_iter().any(|(broker, _)| broker != old);
        assert!(!(elected && cluster.group(old).holds_lease()), "two answer");
        if elected {
            return true;
        }
        sleep(Duration::from_millis(1)).await;
    }
    false
}

/// A process forgets the lease that it granted. Its next process must not vote for another leader before the lease
/// ends.
#[tokio::test(start_paused = true)]
async fn a_lease_outlives_the_process_that_granted_it() {
    for seed in 0..SEEDS {
        let mut cluster = Cluster::start_with(seed).await;
        let (old, _) = cluster.leader().await;
        let [voter, candidate] = [old % 3 + 1, (old + 1) % 3 + 1];
        // The candidate has not heard the leader for so long that it stands for election again and again.
        cluster.board.part(old, candidate);
        sleep(Duration::from_secs(2) + Duration::from_millis(seed * 37)).await;
        assert!(cluster.group(old).holds_lease(), "seed {seed}");
        cluster.board.part(old, voter);
        let disk = cluster.cut_power(voter, seed).await;
        cluster.start_broker(voter, &disk).await;
        assert!(only_one_answers(&cluster, old).await, "seed {seed}");
        cluster.stop().await;
    }
}

/// One member takes the leader for dead, since a firewall rejects its connections. The other one knows better.
#[tokio::test(start_paused = true)]
async fn a_living_leader_is_not_replaced_because_one_member_takes_it_for_dead() {
    for seed in 0..SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (old, before) = cluster.leader().await;
        let mistaken = old % 3 + 1;
        sleep(Duration::from_millis(seed * 37)).await;
        cluster.board.part(old, mistaken);
        cluster.group(mistaken).process_died(BrokerId(old), cluster.life(old)).await;
        assert!(!only_one_answers(&cluster, old).await, "seed {seed}");
        assert_eq!(cluster.leader().await, (old, before), "seed {seed}");
        cluster.stop().await;
    }
}

/// A late answer says nothing about the time since its request was sent. Its sender may have voted for another member.
#[tokio::test(start_paused = true)]
async fn late_responses_do_not_renew_a_lease() {
    for seed in 0..FEW_SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (old, _) = cluster.leader().await;
        let [one, other] = [old % 3 + 1, (old + 1) % 3 + 1];
        let answer_late = |by: [u64; 2]| {
            cluster.board.answer_late(one, Duration::from_millis(by[0]));
            cluster.board.answer_late(other, Duration::from_millis(by[1]));
        };
        answer_late([1500, 1900]);
        drop(cluster.group(old).propose(entry(0)).await.unwrap());
        sleep(Duration::from_millis(10)).await;
        answer_late([0, 0]);
        cluster.board.cut_off(old);
        let cut = Instant::now();
        let mut elected = None;
        while cut.elapsed() < Duration::from_secs(3) {
            elected = elected.or_else(|| cluster.leading().into_iter().find(|(broker, _)| *broker != old));
            assert!(elected.is_none() || !cluster.group(old).holds_lease(), "seed {seed}: two answer");
            sleep(Duration::from_millis(1)).await;
        }
        assert!(elected.is_some(), "seed {seed}");
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn nobody_stands_for_election_while_the_leader_lives() {
    let cluster = Cluster::start().await;
    let (leader, before) = cluster.leader().await;
    cluster.board.sent("");
    for _ in 0..200 {
        sleep(Duration::from_millis(100)).await;
        assert!(cluster.group(leader).holds_lease());
    }
    assert_eq!(cluster.board.sent("pre-vote"), 0);
    assert_eq!(cluster.leader().await, (leader, before));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn followers_that_run_late_themselves_wait_longer_for_their_leader() {
    for seed in 0..FEW_SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (leader, before) = cluster.leader().await;
        // This many timers bring the mean delay to 200 ms, for which followers wait 2 s longer.
        (0..2000).for_each(|_| cluster.lateness.note(Duration::from_millis(200)));
        cluster.board.cut_off(leader);
        sleep(Duration::from_millis(1500)).await;
        cluster.board.heal();
        sleep(Duration::from_secs(2)).await;
        assert_eq!(cluster.leader().await, (leader, before), "seed {seed}");
        cluster.stop().await;
    }
}

/// The steady clock stands still while a machine is suspended. Others may have elected a leader meanwhile.
#[tokio::test(start_paused = true)]
async fn a_leader_whose_machine_was_suspended_hears_others_before_it_responds() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    sleep(Duration::from_secs(1)).await;
    assert!(cluster.group(leader).holds_lease());
    cluster.clock.0.fetch_add(10_000, Ordering::Relaxed);
    assert!(!cluster.group(leader).holds_lease());
    sleep(Duration::from_millis(Timings::default().heartbeat_ms) + 2 * LATENCY).await;
    assert!(cluster.group(leader).holds_lease());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_offline_does_not_disturb_the_others() {
    for seed in 0..FEW_SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (leader, before) = cluster.leader().await;
        let away = leader % 3 + 1;
        cluster.board.cut_off(away);
        // Longer than openraft's own election timeout.
        sleep(Duration::from_secs(100)).await;
        cluster.brokers[&leader].write(0..10).await;
        cluster.board.heal();
        cluster.applied_everywhere(10).await;
        sleep(Duration::from_secs(5)).await;
        assert_eq!(cluster.leader().await, (leader, before), "seed {seed}");
        cluster.stop().await;
    }
}

/// The leader hears a follower that does not hear the leader. That follower must not depose the leader.
#[tokio::test(start_paused = true)]
async fn a_follower_that_is_not_heard_or_does_not_hear_does_not_disturb_the_others() {
    for seed in 0..FEW_SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (leader, before) = cluster.leader().await;
        let follower = leader % 3 + 1;
        for (from, to) in [(leader, follower), (follower, leader)] {
            cluster.board.cut(from, to);
            for _ in 0..40 {
                sleep(Duration::from_millis(100)).await;
                assert!(cluster.group(leader).holds_lease(), "seed {seed}");
            }
            cluster.board.heal();
            assert_eq!(cluster.leader().await, (leader, before), "seed {seed}");
        }
        cluster.brokers[&leader].write(0..10).await;
        cluster.applied_everywhere(10).await;
        cluster.stop().await;
    }
}

/// The leader reaches the others but does not hear them. It must give way, or nobody could write.
#[tokio::test(start_paused = true)]
async fn a_leader_that_hears_nobody_but_is_heard_gives_way() {
    let mut worst = Duration::ZERO;
    for seed in 0..FEW_SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (old, _) = cluster.leader().await;
        for other in (1..=3).filter(|other| *other != old) {
            cluster.board.cut(other, old);
        }
        let cut = Instant::now();
        cluster.leader_other_than(old).await;
        worst = worst.max(cut.elapsed());
        assert!(!cluster.group(old).holds_lease());
        cluster.stop().await;
    }
    assert!(worst < Duration::from_secs(5), "{worst:?}");
}

/// One connection of three is cut, so the leader may reach only one of the others. openraft #2080 was a fault here.
#[tokio::test(start_paused = true)]
async fn any_line_may_be_cut_and_there_is_still_a_leader() {
    for seed in 0..FEW_SEEDS {
        for (one, other) in [(1, 2), (1, 3), (2, 3)] {
            let cluster = Cluster::start_with(seed).await;
            cluster.leader().await;
            cluster.board.part(one, other);
            sleep(Duration::from_secs(4)).await;
            let (leader, before) = cluster.leader().await;
            cluster.brokers[&leader].write(0..10).await;
            sleep(Duration::from_secs(5)).await;
            assert_eq!(cluster.leader().await, (leader, before), "seed {seed}: leaders take turns");
            cluster.stop().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn when_a_leaders_process_is_known_to_be_dead_another_leads_immediately() {
    let mut worst = Duration::ZERO;
    for seed in 0..SEEDS {
        let mut cluster = Cluster::start_with(seed).await;
        let (old, before) = cluster.leader().await;
        cluster.brokers[&old].write(0..10).await;
        let life = cluster.life(old);
        cluster.cut_power(old, seed).await;
        let cut = Instant::now();
        let gone = cluster.brokers.values().map(|broker| broker.group.process_died(BrokerId(old), life));
        futures::future::join_all(gone).await;
        let (new, after) = cluster.leader().await;
        worst = worst.max(cut.elapsed());
        assert_eq!(after.term, before.term + 1, "seed {seed}: one election is enough");
        cluster.brokers[&new].write(10..20).await;
        cluster.applied_everywhere(20).await;
        cluster.stop().await;
    }
    assert!(worst < Duration::from_millis(300), "{worst:?}");
}

/// One of the two lacks entries. The other must not vote for it, and must not wait for it.
#[tokio::test(start_paused = true)]
async fn of_two_who_know_that_the_leader_is_gone_the_one_that_has_more_leads() {
    for seed in 0..SEEDS {
        let mut cluster = Cluster::start_with(seed).await;
        let (old, _) = cluster.leader().await;
        // The two of brokers 1, 2 and 3 that do not lead.
        let (behind, ahead) = if old == 1 { (2, 3) } else { (1, 5 - old) };
        cluster.board.part(old, behind);
        cluster.brokers[&old].write(0..10).await;
        let life = cluster.life(old);
        cluster.cut_power(old, seed).await;
        let cut = Instant::now();
        let gone = cluster.brokers.values().map(|broker| broker.group.process_died(BrokerId(old), life));
        futures::future::join_all(gone).await;
        assert_eq!(cluster.leader().await.0, ahead, "seed {seed}");
        assert!(cut.elapsed() < Duration::from_millis(300), "seed {seed}: {:?}", cut.elapsed());
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn late_news_of_a_death_does_not_bring_down_the_next_life() {
    let mut cluster = Cluster::start().await;
    let (old, _) = cluster.leader().await;
    let life = cluster.life(old);
    let disk = cluster.cut_power(old, 1).await;
    cluster.leader().await;
    cluster.start_broker(old, &disk).await;
    // Wait until the restarted broker leads again.
    loop {
        let (leader, _) = cluster.leader().await;
        let voter = cluster.voter(old);
        if leader == old || cluster.group(leader).transfer_leadership(&[voter].into()).await.is_ok() {
            break;
        }
    }
    let before = cluster.leader().await;
    assert_eq!(before.0, old);
    for broker in cluster.brokers.values() {
        broker.group.process_died(BrokerId(old), life).await;
    }
    sleep(Duration::from_secs(2)).await;
    assert_eq!(cluster.leader().await, before);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn leadership_is_handed_over_to_whom_it_is_meant_for() {
    for seed in 0..SEEDS {
        let cluster = Cluster::start_with(seed).await;
        for _ in 0..4 {
            let (old, before) = cluster.leader().await;
            let to = old % 3 + 1;
            let start = Instant::now();
            cluster.group(old).transfer_leadership(&cluster.voters(&[to])).await.unwrap();
            let (new, after) = cluster.leader().await;
            assert!(start.elapsed() < Duration::from_millis(300), "{:?}", start.elapsed());
            assert_eq!((new, after.term), (to, before.term + 1), "seed {seed}");
        }
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_hand_over_under_load_loses_nothing_and_two_never_hold_the_lease() {
    for seed in 0..SEEDS {
        let cluster = Cluster::start_with(seed).await;
        let (old, _) = cluster.leader().await;
        let mut acknowledged = Vec::new();
        let mut proposals = cluster.brokers[&old].propose(0..100).await;
        let anybody = cluster.voters(&[1, 2, 3]);
        let (handed, ()) = tokio::join!(cluster.group(old).transfer_leadership(&anybody), async {
            for number in 100..1000 {
                match cluster.group(old).propose(entry(number)).await {
                    Ok(proposal) => proposals.push(proposal),
                    Err(_) => break,
                }
                tokio::task::yield_now().await;
                let holders = cluster.brokers.values().filter(|broker| broker.group.holds_lease()).count();
                assert!(holders < 2, "seed {seed}");
            }
        });
        handed.unwrap();
        for (number, proposal) in proposals.into_iter().enumerate() {
            if proposal.await.is_ok() {
                acknowledged.push(entry(number));
            }
        }
        assert!(acknowledged.len() >= 100, "seed {seed}: all that was queued before is there");
        let (new, _) = cluster.leader().await;
        assert_ne!(new, old);
        cluster.brokers[&new].write(2000..2001).await;
        cluster.applied_everywhere(acknowledged.len() + 1).await;
        for broker in cluster.brokers.values() {
            assert!(broker.entries().starts_with(&acknowledged), "seed {seed}");
        }
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn leadership_is_not_handed_to_one_that_is_offline_or_behind() {
    let mut cluster = Cluster::start().await;
    let (leader, before) = cluster.leader().await;
    let away = leader % 3 + 1;
    cluster.cut_power(away, 1).await;
    sleep(Duration::from_secs(1)).await;
    let rejected = cluster.group(leader).transfer_leadership(&cluster.voters(&[away])).await;
    assert_eq!(rejected, Err(ChangeError::NoSuccessor { group: GROUP }));
    assert_eq!(cluster.leader().await, (leader, before));
    let follower = (1..=3).find(|broker| ![leader, away].contains(broker)).unwrap();
    let rejected = cluster.group(follower).transfer_leadership(&cluster.voters(&[1, 2, 3])).await;
    assert_eq!(rejected, Err(ChangeError::NotLeader { group: GROUP, leader: Some(BrokerId(leader)) }));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_knows_how_far_its_followers_are() {
    let mut cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    let last = cluster.brokers[&leader].write(0..100).await.last().unwrap().0;
    cluster.group(leader).replicated_to(last.index, 3).await.unwrap();
    sleep(Duration::from_millis(300)).await;
    let followers = cluster.group(leader).followers();
    assert_eq!(followers.len(), 2);
    for follower in &followers {
        assert_eq!(follower.matched, Some(last));
        assert!(follower.heard.unwrap().elapsed() < Duration::from_millis(200));
        assert!(follower.caught_up.unwrap().elapsed() < Duration::from_millis(400));
    }
    let away = leader % 3 + 1;
    cluster.cut_power(away, 1).await;
    sleep(Duration::from_secs(10)).await;
    let voter = cluster.voter(away);
    let follower = cluster.group(leader).followers().into_iter().find(|follower| follower.member == voter).unwrap();
    assert!(follower.heard.unwrap().elapsed() > Duration::from_secs(9));
    assert!(follower.caught_up.unwrap().elapsed() > Duration::from_secs(9));
    let other = (1..=3).find(|broker| ![leader, away].contains(broker)).unwrap();
    assert!(cluster.group(other).followers().is_empty());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_restarts_fast_does_not_resume_its_term() {
    for seed in 0..SEEDS {
        let mut cluster = Cluster::start_with(seed).await;
        let (leader, before) = cluster.leader().await;
        cluster.brokers[&leader].write(0..10).await;
        // The leader has sent entries that it has not flushed yet, and dies.
        let unanswered = cluster.brokers[&leader].propose(10..20).await;
        sleep(Duration::from_millis(seed % 4)).await;
        let disk = cluster.cut_power(leader, seed).await;
        drop(unanswered);
        cluster.start_broker(leader, &disk).await;
        let (new, after) = cluster.leader().await;
        assert!(after.term > before.term, "seed {seed}");
        cluster.brokers[&new].write(100..110).await;
        let all = cluster.brokers[&new].entries();
        cluster.applied_everywhere(all.len()).await;
        assert!(all.starts_with(&entries(0..10)) && all.ends_with(&entries(100..110)), "seed {seed}");
        for broker in cluster.brokers.values() {
            assert_eq!(broker.entries(), all, "seed {seed}");
        }
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_stands_again_if_its_successor_has_lost_entries_during_the_transfer() {
    for seed in 0..FEW_SEEDS {
        let mut cluster = Cluster::start_with(seed).await;
        let (leader, _) = cluster.leader().await;
        let (successor, away) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        cluster.cut_power(away, seed).await;
        let before = cluster.brokers[&successor].disk.copy(seed);
        cluster.brokers[&leader].write(0..5).await;
        cluster.cut_power(successor, seed).await;
        let failed = cluster.group(leader).transfer_leadership(&cluster.voters(&[successor])).await;
        assert_eq!(failed, Err(ChangeError::TimedOut { group: GROUP }));
        cluster.start_broker(successor, &before).await;
        let (new, _) = tokio::time::timeout(Duration::from_secs(5), cluster.leader()).await.unwrap();
        assert_eq!((new, cluster.brokers[&new].entries()), (leader, entries(0..5)));
        cluster.stop().await;
    }
}

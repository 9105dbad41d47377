//! Tests of the command that changes mirrors.

use mirror_api::{MirrorOptions, Stop, TopicState};
use model::{PartitionId, RaftGroupId};
use security::{Acl, Operation, Pattern, Permission, ResourceType};

use super::*;
use crate::features::MIRROR_VERSION;

const ORDERS: TopicId = TopicId(Uuid::from_u128(7));

fn create() -> MirrorChange {
    MirrorChange::Create { source: Box::default(), options: MirrorOptions::default(), reversed: Vec::new() }
}

impl Trial {
    /// Creates a cluster whose mirror `old` has the topic `orders`, with two partitions.
    fn with_mirror() -> Trial {
        Trial::with_mirror_at(2)
    }

    fn with_mirror_at(mirror_version: i16) -> Trial {
        let mut trial = Trial::with_brokers(1);
        let level = |level| Command::SetFeatures(SetFeatures { levels: [(MIRROR_VERSION.to_owned(), level)].into() });
        trial.apply(level(0)).unwrap();
        assert_eq!(trial.change(create()), Err(ErrorCode::UnsupportedVersion));
        trial.apply(level(mirror_version)).unwrap();
        trial.change(create()).unwrap();
        let (name, partitions) = (TopicName::parse("orders").unwrap(), vec![PartitionImage::new(RaftGroupId(1)); 2]);
        let topic = NewTopic { id: ORDERS, name, partitions, configs: Settings::new() };
        trial.change(MirrorChange::AddTopics(vec![(topic, TopicId::NIL)])).unwrap();
        trial
    }

    fn change(&mut self, change: MirrorChange) -> Result<(), ErrorCode> {
        let command = ChangeMirror { name: "old".into(), cluster_id: "source".into(), change };
        self.apply(Command::ChangeMirror(command)).map(drop).map_err(|rejection| rejection.code)
    }

    fn orders(&self) -> &mirror_api::MirroredTopic {
        self.image().topic("orders").unwrap().mirror.as_ref().unwrap()
    }
}

#[test]
fn only_a_loss_can_be_accepted_and_late_commands_leave_a_promoted_topic_alone() {
    let mut trial = Trial::with_mirror();
    let stop = |index, is_loss| (PartitionId { topic: ORDERS, index }, Stop { reason: "why".into(), is_loss });
    trial.change(MirrorChange::Stop(vec![stop(0, true), stop(1, false), stop(2, true)])).unwrap();
    trial.change(MirrorChange::Resume { topics: Vec::new(), accept_loss: true }).unwrap();
    assert_eq!((trial.orders().stopped.len(), &trial.orders().accepts_loss), (0, &[0].into()));

    trial.change(MirrorChange::Promote(vec![(ORDERS, [(0, 7)].into())])).unwrap();
    for late in [MirrorChange::Stop(vec![stop(0, true)]), MirrorChange::Pause(vec![ORDERS])] {
        trial.change(late).unwrap();
    }
    assert_eq!((trial.orders().state, trial.orders().stopped.len()), (TopicState::Promoted, 0));
}

#[test]
fn deleting_a_mirror_keeps_promoted_topics_and_deletes_others_only_on_request() {
    let mut trial = Trial::with_mirror();
    assert_eq!(trial.change(MirrorChange::Delete { delete_topics: false }), Err(ErrorCode::InvalidRequest));
    trial.change(MirrorChange::Delete { delete_topics: true }).unwrap();
    assert!(trial.image().topic("orders").is_none() && trial.image().mirror("old").is_none());

    let mut trial = Trial::with_mirror();
    trial.change(MirrorChange::Promote(vec![(ORDERS, [(0, 7)].into())])).unwrap();
    trial.change(MirrorChange::Delete { delete_topics: true }).unwrap();
    assert_eq!(trial.image().topic("orders").unwrap().mirror, None);
}

#[test]
fn records_that_only_this_cluster_has_are_dropped_only_at_the_end_of_a_rollback() {
    let mut trial = Trial::with_mirror();
    let promote = |end| MirrorChange::Promote(vec![(ORDERS, [(0, end)].into())]);
    let begin = |producer| MirrorChange::BeginRollback { topic: ORDERS, producer };
    let finish = || MirrorChange::FinishRollback { topic: ORDERS, keeps_records: false };
    let resync = || MirrorChange::Resync { copies: vec![ORDERS], released: Vec::new(), force: false };
    assert!(trial.change(begin(1)).is_err());
    for change in [promote(7), begin(1), promote(9)] {
        trial.change(change).unwrap();
    }
    assert!(trial.change(finish()).is_err() && trial.change(resync()).is_err());

    trial.change(begin(2)).unwrap();
    assert_eq!((trial.orders().rollback_producer, &trial.orders().promoted_at), (Some(1), &[(0, 7)].into()));
    assert!(trial.change(resync()).is_err() && trial.change(MirrorChange::Delete { delete_topics: true }).is_err());
    trial.change(finish()).unwrap();
    assert!(trial.image().topic("orders").is_none());
}

#[test]
fn a_forced_resync_never_frees_the_name_of_a_promoted_topic() {
    let mut trial = Trial::with_mirror();
    trial.change(MirrorChange::Promote(vec![(ORDERS, [(0, 7)].into())])).unwrap();
    trial.change(MirrorChange::Resync { copies: Vec::new(), released: vec!["orders".into()], force: true }).unwrap();
    let mirror = trial.image().mirror("old").unwrap();
    assert!(
        trial.image().topic("orders").is_none() && mirror.released.is_empty() && !trial.image().is_finished(mirror)
    );
}

fn acl(user: &str) -> Acl {
    Acl {
        resource: ResourceType::Topic,
        name: "orders".into(),
        pattern: Pattern::Literal,
        principal: format!("User:{user}"),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

#[test]
fn level_1_gives_the_image_that_older_brokers_compute() {
    let mut trial = Trial::with_mirror_at(1);
    let copy = || MirrorChange::CopyAcls { add: vec![acl("copied")], remove: Vec::new() };
    trial.change(copy()).unwrap();
    trial.apply(Command::ChangeAcls(ChangeAcls { add: Vec::new(), remove: vec![acl("copied")] })).unwrap();
    trial.change(copy()).unwrap();
    assert_eq!(trial.image().acls().iter().collect::<Vec<_>>(), [acl("copied")]);

    assert!(trial.change(MirrorChange::Resync { copies: vec![ORDERS], released: Vec::new(), force: false }).is_err());
    trial.change(MirrorChange::Promote(vec![(ORDERS, [(0, 7)].into())])).unwrap();
    assert!(trial.change(MirrorChange::BeginRollback { topic: ORDERS, producer: 1 }).is_err());
    trial.apply(Command::DeleteTopics(DeleteTopics { topics: vec![ORDERS] })).unwrap();
    assert!(trial.image().topic("orders").is_none() && trial.image().mirror("old").unwrap().released.is_empty());
}

#[test]
fn a_mirror_removes_only_the_acls_that_it_has_added() {
    let (mut trial, both) = (Trial::with_mirror(), vec![acl("local"), acl("copied")]);
    trial.apply(Command::ChangeAcls(ChangeAcls { add: vec![acl("local")], remove: Vec::new() })).unwrap();
    trial.change(MirrorChange::CopyAcls { add: both.clone(), remove: Vec::new() }).unwrap();
    assert_eq!(trial.image().acls().iter().count(), 2);
    trial.change(MirrorChange::CopyAcls { add: Vec::new(), remove: both.clone() }).unwrap();
    assert_eq!(trial.image().acls().iter().collect::<Vec<_>>(), [acl("local")]);

    trial.change(MirrorChange::CopyAcls { add: both.clone(), remove: Vec::new() }).unwrap();
    trial.apply(Command::ChangeAcls(ChangeAcls { add: Vec::new(), remove: both.clone() })).unwrap();
    trial.change(MirrorChange::CopyAcls { add: both, remove: Vec::new() }).unwrap();
    assert!(trial.image().acls().is_empty(), "what an administrator has removed stays removed");
}

#[test]
fn a_topic_that_was_planned_before_a_resync_is_planned_again() {
    let mut trial = Trial::with_mirror();
    trial.change(MirrorChange::Promote(vec![(ORDERS, [(0, 7)].into())])).unwrap();
    trial.apply(Command::DeleteTopics(DeleteTopics { topics: vec![ORDERS] })).unwrap();
    let plan = |trial: &Trial| {
        let (name, partitions) = (TopicName::parse("orders").unwrap(), vec![PartitionImage::new(RaftGroupId(1))]);
        let topics = vec![NewTopic { id: ORDERS, name, partitions, configs: Settings::new() }];
        Command::CreateTopics(CreateTopics { topics, planned_at: Some(trial.image().version()) })
    };
    let in_flight = plan(&trial);
    trial.change(MirrorChange::Resync { copies: Vec::new(), released: vec!["orders".into()], force: true }).unwrap();
    let Ok(Outcome::TopicsCreated(results)) = trial.apply(in_flight) else { panic!() };
    assert!(results[0].as_ref().is_err_and(Rejection::is_stale));
    trial.apply(plan(&trial)).unwrap();
    assert!(trial.image().topic("orders").is_some(), "a current plan passes");
}

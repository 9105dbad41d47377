//! Makes the [plan](TopicPlan) for a topic from the facts of both sides. It reads and changes nothing itself.

use std::ops::Range;

use crate::plan::{Flag, Step, TopicPlan, describe};
use crate::{Facts, History, Logs, Positions, Progress, Promoted, Replay, TopicFact};

/// Returns the plan for a topic. `partitions` are in the order of their indexes.
pub fn plan(topic: &str, partitions: &[Facts], topic_facts: &[TopicFact]) -> TopicPlan {
    let mut plan = TopicPlan { topic: topic.to_owned(), ..TopicPlan::default() };
    for (index, facts) in (0..).zip(partitions) {
        let mut planner = Planner { plan: &mut plan, index, name: format!("{topic}-{index}") };
        match facts {
            Facts::Promotion(promoted) => planner.promotion(promoted),
            Facts::Rollback(logs, replay) => planner.rollback(logs, replay),
            Facts::Resync { logs, common_end } => planner.resync(logs, *common_end),
        }
    }
    topic_facts.iter().for_each(|fact| add_topic_fact(&mut plan, topic, fact));
    plan
}

fn add_topic_fact(plan: &mut TopicPlan, topic: &str, fact: &TopicFact) {
    match fact {
        TopicFact::NotACopy => {
            let problem = format!("{topic} is not a copy, and loses all records that the source lacks");
            plan.add_risk(Flag::AcceptLoss, problem, "keep the topic here");
        }
        TopicFact::RunningGroup(group) => {
            let problem = format!("the group {group} reads {topic} here, and would skip records of the new copy");
            plan.add_risk(Flag::AcceptLoss, problem, "stop its application, and try again");
        }
        TopicFact::Queue(queue) => {
            let problem = format!("the queue {queue} would deliver all records of {topic} again");
            let fix = "let its workers finish, redrive any dead letters that must still run, and delete the queue";
            plan.add_risk(Flag::AcceptDuplicates, problem, fix);
        }
        TopicFact::SourceKeepsLess { fix } => {
            let problem = format!("the source may delete records of {topic} that this cluster would keep");
            plan.add_risk(Flag::AcceptLoss, problem, fix);
        }
        TopicFact::Paused { mirror } => plan
            .notes
            .push(format!("the mirror is paused, so {topic} is copied only after `tidelog mirror resume {mirror}`")),
        TopicFact::ShareGroup(group) => {
            let problem =
                format!("the share group {group} loses its progress in {topic}, and may repeat or skip records");
            plan.add_risk(Flag::AcceptLoss, problem, "let it finish, and delete it here");
        }
        TopicFact::OpenTransaction => plan
            .notes
            .push(format!("{topic} has an open transaction; the rollback waits for it, and may write more records")),
        TopicFact::SourceReplacesTimestamps => {
            plan.notes.push(format!("{topic} has LogAppendTime at the source, which gives the records new timestamps"))
        }
        TopicFact::SourceLacksReplicas => {
            plan.notes.push(format!("{topic} is below its min.insync.replicas at the source, which may reject writes"))
        }
    }
}

/// Adds one partition to a plan.
struct Planner<'a> {
    plan: &'a mut TopicPlan,
    index: i32,
    name: String,
}

impl Planner<'_> {
    fn step(&mut self, step: Step) {
        self.plan.steps.push((self.index, step));
    }

    fn note(&mut self, note: &str) {
        self.plan.notes.push(format!("{}: {note}", self.name));
    }

    /// A promotion has no risks: the source keeps all that it has.
    fn promotion(&mut self, &Promoted { progress, ref stop, history, source_end, ref groups }: &Promoted) {
        if let Some(stop) = stop {
            self.plan.notes.push(format!("{} had stopped: {stop}", self.name));
        }
        let Some(progress @ Progress { end, .. }) = progress else {
            return self.note("it has no leader, so its lag is unknown, and it can't be rolled back");
        };
        match (source_end, progress.lag().zip(progress.source_end_age_ms)) {
            (Some(source_end), _) if source_end > end => self.step(Step::LeaveBehind(end..source_end)),
            (Some(_), _) => {}
            (None, Some((lag, age_ms))) => self.note(&format!(
                "records from offset {end} on may be missing; the lag was {lag} at the last contact, {} s ago",
                age_ms / 1000
            )),
            (None, None) => self.note(&format!("records from offset {end} on may be missing")),
        }
        if !progress.lacking().is_empty() {
            self.step(Step::LeaveBehind(progress.lacking()));
        }
        if history == Some(History::Other) {
            self.note(&format!("the source has fewer or other records before offset {end}, so more may be missing"));
        }
        if history.is_some_and(History::is_shared) {
            for (group, &at_source) in groups.iter().filter(|(_, offset)| **offset > end) {
                self.step(Step::ContinueAtEnd { group: group.clone(), at_source, end });
            }
        } else if !groups.is_empty() {
            self.note(
                "groups keep their last copied offsets, since the source may lack records; they may read some again",
            );
        }
        match progress.open_transactions {
            0 => {}
            1 => self.note("abort 1 open transaction, which the source or other partitions may commit"),
            count => {
                self.note(&format!("abort {count} open transactions, which the source or other partitions may commit"))
            }
        }
    }

    fn rollback(&mut self, Logs { local, source, groups }: &Logs, replay: &Replay) {
        let (name, common_end) = (self.name.clone(), replay.common_end);
        if let Some(Range { start, .. }) = replay.foreign.iter().find(|it| it.start >= common_end) {
            let problem = format!("{name} has records at the source that this cluster lacks, from offset {start} on");
            self.plan.add_risk(Flag::Force, problem, "keep the topic here");
        }
        if replay.records > 0 {
            self.step(Step::Write { offsets: replay.first_unwritten..local.end, records: replay.records });
            if let Some(doubt) = replay.doubt {
                let problem = format!("{name} {doubt}, so some of its new records may be written twice");
                self.plan.add_risk(Flag::AcceptDuplicates, problem, "keep the topic here");
            }
        }
        if replay.has_duplicates {
            self.note("the source has a batch twice, since it had forgotten the producer");
        }
        let mut deleted = local.start..source.start.min(common_end);
        self.discard(deleted.clone());
        if !deleted.is_empty() && !replay.is_compared {
            let offsets = describe(&deleted);
            let problem =
                format!("no record of {name} is left to compare, so the source may have lost {offsets} in a restore");
            self.plan.add_risk(Flag::AcceptLoss, problem, "save them, and delete them here");
        }
        if replay.records + replay.earlier_records > 0 && replay.first_at_source < source.start {
            let offsets = describe(&(replay.first_at_source..source.start));
            let problem = format!("the source has deleted {offsets} of {name}, with records that the rollback wrote");
            self.plan.add_risk(Flag::AcceptLoss, problem, "keep the topic here");
            deleted = deleted.start.min(common_end)..source.start;
        }
        if common_end < local.start {
            self.note(&format!(
                "this cluster has deleted {}, so this run can't write them",
                describe(&(common_end..local.start))
            ));
        }
        let returning = source.start..local.start.min(common_end);
        if !returning.is_empty() {
            self.note(&format!("the source still has {}, so deleted records come back", describe(&returning)));
        }
        let mut behind = Vec::new();
        for (group, positions) in groups {
            let position = self.position_at_source(group, positions, replay);
            behind.extend((position < deleted.end && !deleted.is_empty()).then_some(group.as_str()));
            // A consumer whose offset is below the start could be reset to the end.
            let to = position.max(source.start);
            if positions.at_source.is_none_or(|from| from < to && !positions.is_copy) {
                self.step(Step::MoveAtSource { group: group.clone(), from: positions.at_source, to });
                let passed = positions.at_source.unwrap_or(0).max(source.start)..to.min(common_end);
                if !replay.is_compared && !passed.is_empty() {
                    let problem = format!(
                        "the group {group} passes {} of {name}, which this cluster no longer has and can't compare",
                        describe(&passed)
                    );
                    let fix = format!("if the source was not restored, first set it to offset {} there", passed.end);
                    self.plan.add_risk(Flag::AcceptLoss, problem, &fix);
                }
            }
            if !positions.is_mirrored {
                self.note(&format!("the mirror does not copy the group {group}, so it must continue at the source"));
            }
        }
        self.check_unread(&behind, deleted.end);
    }

    /// Returns the source's offset of the first record that a group has read on neither side. It is never below the group's
    /// offset there: the group may have stayed at the source, or have moved back already.
    fn position_at_source(&mut self, group: &str, positions: &Positions, replay: &Replay) -> i64 {
        let (name, Positions { here, is_copy, at_source, .. }) = (self.name.clone(), *positions);
        let translated = replay.translated[&here];
        if let Some(theirs) = at_source.filter(|theirs| is_copy || *theirs >= translated) {
            if theirs != translated {
                self.note(&format!("the group {group} stays at offset {theirs} at the source; here it has {here}"));
            }
            return theirs;
        }
        let read = at_source.unwrap_or(0);
        let Some(unread) = replay.foreign.iter().find(|it| it.end > read && it.start < translated) else {
            return translated;
        };
        let unread = unread.start.max(read)..unread.end;
        let problem = format!(
            "the group {group} has not read {} of {name} at the source, so it continues there, and reads later records again",
            describe(&unread)
        );
        let fix = format!("if it may skip them, first set it to offset {} at the source", unread.end);
        self.plan.add_risk(Flag::AcceptDuplicates, problem, &fix);
        unread.start
    }

    fn resync(&mut self, Logs { local, source, groups }: &Logs, common_end: Option<i64>) {
        let name = self.name.clone();
        let own = common_end.map_or(local.start, |end| end.max(local.start))..local.end;
        let deleted = local.start..source.start.min(own.start).min(local.end);
        self.discard(deleted.clone());
        self.discard(own.clone());
        if !own.is_empty() {
            let problem = format!("{name} has records in {} that the source may lack", describe(&own));
            self.plan.add_risk(Flag::AcceptLoss, problem, "keep the topic here");
        }
        let mut behind = Vec::new();
        for (group, &Positions { here, is_copy, at_source, is_mirrored }) in groups {
            let to = at_source.filter(|_| is_mirrored);
            behind.extend((here.max(to.unwrap_or(0)) < deleted.end && !deleted.is_empty()).then_some(group.as_str()));
            if to != Some(here) {
                self.step(Step::MoveHere { group: group.clone(), from: here, to });
            }
            // Beyond the common end, the same offset means other records at the source.
            let same = common_end.map(|end| here.min(end));
            let fix = match same {
                _ if !is_mirrored => "first add it to the mirror's --groups".to_owned(),
                Some(same) => format!("first set it to offset {same} at the source"),
                None => "keep the topic here".to_owned(),
            };
            let (needs, problem) = match to {
                None => (Flag::AcceptLoss, format!("loses its offset in {name}, and may skip records")),
                Some(_) if is_copy => continue,
                Some(to) if to < same.unwrap_or(here) => {
                    (Flag::AcceptDuplicates, format!("is set back in {name}, and reads records again"))
                }
                Some(to) if to > here && common_end > Some(here) => {
                    (Flag::AcceptLoss, format!("is moved forward in {name}, past records that it has yet to read here"))
                }
                Some(_) => continue,
            };
            self.plan.add_risk(needs, format!("the group {group} {problem}"), &fix);
        }
        self.check_unread(&behind, deleted.end);
    }

    fn discard(&mut self, offsets: Range<i64>) {
        if !offsets.is_empty() {
            self.step(Step::Discard(offsets));
        }
    }

    /// Records that the source has deleted are no loss by themselves, since its retention applies again.
    fn check_unread(&mut self, groups: &[&str], end: i64) {
        let (readers, fix) = match groups {
            [] => return,
            [one] => (format!("the group {one} has"), "let it read them here first"),
            several => (format!("the groups {} have", several.join(", ")), "let them read the records here first"),
        };
        let name = &self.name;
        let problem = format!("{readers} not read {name} up to offset {end}, and the source has deleted those records");
        self.plan.add_risk(Flag::AcceptLoss, problem, fix);
    }
}

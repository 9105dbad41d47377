//! The operator's commands, and the faults during them.

use std::slice;
use std::time::Duration;

use admin::Rollback;
use mirror_api::{Flag, Promote, Request, Response, Resync, Status, TopicPlan, TopicState};
use tokio::time::{sleep, timeout};

use super::rules::Model;
use super::side::TOPIC;
use super::{MIRROR, Operator, SETTLE_TIME, options, trace};
use crate::sim::fault::Down;
use crate::sim::run::{all_down, start_all};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Command {
    Promote,
    Rollback,
    Resync,
}

/// A fault that is injected during a command.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fault {
    Interrupt,
    Kill { at_source: bool },
    Freeze,
    Writes { at_source: bool },
    Deletion,
}

impl Operator {
    pub(super) async fn command(&mut self) {
        let (name, topics) = (MIRROR.to_owned(), if self.rng.one_in(2) { vec![TOPIC.to_owned()] } else { Vec::new() });
        let usual = if self.state.is_some_and(TopicState::is_copy) { Command::Promote } else { Command::Rollback };
        let request = match self.rng.index(21) {
            0..9 => return self.follow_advice(usual).await,
            9 => return self.follow_advice(Command::Promote).await,
            10 => return self.follow_advice(Command::Rollback).await,
            11 => return self.follow_advice(Command::Resync).await,
            12..16 => {
                self.inspect().await;
                return;
            }
            20 if self.state != Some(TopicState::Promoted) => return self.delete().await,
            16 => Request::Pause { name, topics },
            17 => Request::Alter { name, source: None, options: options(Some(self.rng.within(1 << 20..2 << 20))) },
            _ => Request::Resume { name, topics, accept_loss: self.rng.one_in(2) },
        };
        trace(&(&request, self.local.client.mirror(&request).await));
    }

    /// Runs a command, and usually repeats it with one of the flags that its error names.
    async fn follow_advice(&mut self, command: Command) {
        let mut flags: Vec<Flag> = Flag::ALL.into_iter().filter(|_| self.rng.one_in(4)).collect();
        loop {
            let at_source = self.rng.one_in(2);
            let faults = [
                Fault::Interrupt,
                Fault::Kill { at_source },
                Fault::Freeze,
                Fault::Writes { at_source },
                Fault::Deletion,
            ];
            let fault = faults.get(self.rng.index(2 * faults.len())).copied();
            let Err(error) = self.checked(command, &flags, fault).await else { return };
            let advised = |flag: &Flag| !flags.contains(flag) && error.contains(&format!("add {}", flag.option()));
            match Flag::ALL.into_iter().find(advised) {
                Some(flag) if !self.rng.one_in(5) => flags.push(flag),
                _ => return,
            }
        }
    }

    /// Makes a dry run and a real one, as the command line does, and checks their effects.
    pub(super) async fn checked(
        &mut self,
        command: Command,
        flags: &[Flag],
        fault: Option<Fault>,
    ) -> Result<(), String> {
        self.look().await;
        let (before, was_copy) = (self.view.clone(), self.state.is_none_or(TopicState::is_copy));
        let planned = self.run(command, flags, true).await;
        trace(&(command, flags, fault, &planned));
        let plan = planned.and_then(|plan| plan.iter().try_for_each(|plan| plan.check(flags)).map(|()| plan));
        let plan = plan.inspect_err(|_| self.count(command, "refused"))?;
        let records = match fault {
            Some(Fault::Writes { at_source }) => self.next_records(at_source, 20),
            _ => Vec::new(),
        };
        let deletion = (fault == Some(Fault::Deletion)).then(|| self.choose_deletion(true));
        let (delay, mut rng) = (self.rng.millis(0..200), self.rng.fork());
        let limit = if fault == Some(Fault::Interrupt) { delay } else { Duration::from_hours(1) };
        let mut acknowledged = Vec::new();
        let disturb = async {
            match fault {
                Some(Fault::Kill { at_source }) => {
                    let context = &self.side(at_source).context;
                    let node = slice::from_ref(rng.pick(context.fleet.nodes()));
                    sleep(delay).await;
                    all_down(node, Down::Kill).await;
                    assert!(start_all(context, node, "during a command").await);
                }
                Some(Fault::Freeze) => {
                    let node = rng.pick(self.local.context.fleet.nodes());
                    node.pause();
                    sleep(delay * 100).await;
                    node.resume();
                }
                Some(Fault::Writes { at_source }) => {
                    for (index, id) in records {
                        acknowledged.extend(self.side(at_source).write(index, id).await.then_some(id));
                    }
                }
                Some(Fault::Deletion) => {
                    sleep(delay).await;
                    let topic = self.source.client.topic(TOPIC).await.unwrap();
                    self.source.client.delete_records(&topic, deletion.as_ref().unwrap()).await.unwrap();
                }
                Some(Fault::Interrupt) | None => {}
            }
        };
        let ((), result) = tokio::join!(disturb, timeout(limit, self.run(command, flags, false)));
        let result = result.unwrap_or_else(|_| Err("interrupted".to_owned()));
        trace(&result);
        if matches!(fault, Some(Fault::Interrupt | Fault::Kill { .. } | Fault::Freeze)) {
            sleep(2 * SETTLE_TIME).await; // a broker may still be at work on the request
        }
        let may_double = |plan: &TopicPlan| plan.risks.iter().any(|risk| risk.problem.contains("written twice"));
        let ran = result.clone().unwrap_or_default();
        let is_unseen = result.is_err() && fault.is_some();
        if flags.contains(&Flag::AcceptDuplicates) && (plan.iter().chain(&ran).any(may_double) || is_unseen) {
            self.model.doubled_up_to = self.model.sent.len() as u32;
        }
        if command == Command::Rollback && flags.contains(&Flag::AcceptLoss) {
            self.model.give_up_deleted();
            if plan.iter().chain(&ran).flat_map(|plan| &plan.risks).any(|risk| risk.problem.contains("can't compare")) {
                self.model.give_up_passed(&self.source.logs().await);
            }
        }
        self.look().await;
        if was_copy {
            self.model.follow_deletions(&before, &self.view);
        }
        // An open transaction hides the records behind it.
        if self.transaction.is_none() {
            self.model.check_kept(&before, &self.view, plan.as_ref(), flags);
            if !(command == Command::Resync && flags.contains(&Flag::AcceptLoss)) {
                self.model.check_stored(&acknowledged, &self.view);
            }
        }
        // Compaction may add a risk at any time.
        let has_new_risk = self.model.is_compacted && result.as_ref().is_err_and(|error| error.contains("or add --"));
        let waits = command == Command::Rollback && matches!(self.transaction, Some((_, false)));
        if command != Command::Promote && fault.is_none() && !has_new_risk && !waits {
            assert!(result.is_ok(), "only the dry run has passed: {result:?}");
        }
        if command == Command::Rollback && result.is_ok() && !was_copy {
            if fault != Some(Fault::Deletion) {
                self.model.check_moved(&before, &self.view, flags);
            }
            assert!(fault.is_some() || self.model.is_compacted || ran == plan, "{plan:?} was planned, not {ran:?}");
        }
        self.count(command, if result.is_ok() { "done" } else { "failed" });
        for risk in plan.iter().flat_map(|plan| &plan.risks) {
            self.count(command, risk.needs.option());
        }
        result.map(drop)
    }

    pub(super) fn count(&mut self, command: impl std::fmt::Debug, outcome: &str) {
        *self.counts.entry(format!("{command:?} {outcome}").to_lowercase().replace('"', "")).or_default() += 1;
    }

    pub(super) async fn run(
        &self,
        command: Command,
        flags: &[Flag],
        is_dry: bool,
    ) -> Result<Option<TopicPlan>, String> {
        let (name, topics, force) = (MIRROR.to_owned(), vec![TOPIC.to_owned()], flags.contains(&Flag::Force));
        let request = match command {
            Command::Rollback => {
                let rollback =
                    Rollback { local: &self.local.client, source: &self.source.client, mirror: MIRROR, accepts: flags };
                let result = if is_dry { rollback.dry_run(TOPIC).await } else { rollback.run(TOPIC).await };
                return result.map(|done| done.map(|it| it.plan)).map_err(|err| err.to_string());
            }
            Command::Promote => {
                let kind = if is_dry { Request::PlanPromotion } else { Request::Promote };
                kind(Promote { name, topics, quiet_ms: 100, force })
            }
            Command::Resync => {
                let kind = if is_dry { Request::PlanResync } else { Request::Resync };
                kind(Resync { name, topics, force, accepts: Some(flags.to_vec()) })
            }
        };
        match self.local.client.mirror(&request).await.map_err(|err| err.to_string())? {
            Response::Planned(mut plans) => Ok(plans.pop()),
            Response::Lagging(lag) => Err(format!("the lag is {lag}")),
            _ => Ok(None),
        }
    }

    /// Runs `status` and `verify`, and checks what a success of each one claims. Returns true if both report an equal copy.
    pub(super) async fn inspect(&mut self) -> bool {
        sleep(SETTLE_TIME).await;
        self.look().await;
        let request = Request::Status { name: Some(MIRROR.into()), checks_source: true };
        let Ok(Response::Status(mut mirrors)) = self.local.client.mirror(&request).await else { return false };
        let Status { topics, problems, warnings, missing, is_paused, .. } = mirrors.remove(0);
        let Some(topic) = topics.first().filter(|it| it.state != TopicState::RollingBack) else { return false };
        let mut is_equal = missing.is_empty() && topic.partitions.iter().all(|it| it.stopped.is_none());
        for partition in (0..).take(topic.partitions.len()) {
            let verify =
                Request::Verify { name: MIRROR.into(), topic: TOPIC.into(), partition, from: 0, more: Vec::new() };
            let response = self.local.client.mirror(&verify).await;
            trace(&response);
            is_equal &= matches!(response, Ok(Response::Compared(it)) if it.difference.is_none() && it.lag == 0);
        }
        trace(&(&problems, &warnings, &missing));
        let lacks_offsets = topic.partitions.iter().any(|it| !it.progress.unwrap_or_default().lacking().is_empty());
        let is_following = topic.state == TopicState::Copying && !is_paused && problems.is_empty();
        if is_following {
            let check = if lacks_offsets { Model::check_continued } else { Model::check_equal };
            check(&self.model, &self.view.source, &self.view.local);
            for (index, (theirs, ours)) in self.view.source.iter().zip(&self.view.local).enumerate() {
                for (group, offset) in &theirs.commits {
                    let is_named = warnings.iter().any(|warning| warning.contains(&format!("group {group} ")));
                    assert!(
                        ours.commits.get(group) == Some(offset) || is_named,
                        "{group} differs in partition {index}"
                    );
                }
            }
        } else if is_equal && topic.state == TopicState::Promoted {
            self.model.check_complete();
        }
        self.count("verify", if is_equal { "done" } else { "failed" });
        is_following && is_equal && !lacks_offsets
    }
}

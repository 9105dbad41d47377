//! Opens mirrored topics for writes.
//!
//! The source can't be locked, so a promotion waits until the source has been quiet, and checks afterwards that it has
//! stayed quiet.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::{GroupCommits, OffsetAt};
use controller::{MirrorChange, TopicImage};
use mirror_api::{Facts, History, Progress, Promote, Promoted, Promotion, Response, TopicState, match_topics};
use model::PartitionId;
use security::{Acl, Operation, Permission, ResourceType};
use tokio::time::{Instant, sleep, timeout};

use super::status::describe_stop;
use super::{find_topics, not_changed};
use crate::link::Link;
use crate::report::Report;
use crate::service::MirrorService;
use crate::source::origin;
use crate::{history, report, shortened, sync};

/// The maximum time for which the source must be quiet.
const MAX_QUIET: Duration = Duration::from_secs(600);

/// The time for which a forced promotion waits for the source, in each step.
const FORCED_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum wait for the copy's last records, for leaders, and for partitions to accept writes. The interval of the checks.
const LAG_TIMEOUT: Duration = Duration::from_secs(2);
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
const OPEN_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum age of a leader's confirmation that its copy equals the source.
const MAX_CONFIRMATION_AGE_MS: i64 = 3_000;

/// The maximum number of lines of one kind in a response.
const MAX_LINES: usize = 50;
const MAX_PLAN_LINES: usize = 10_000;

/// The source's high watermarks.
type Ends = BTreeMap<PartitionId, i64>;

/// The source just before the promotion, as far as it is known.
#[derive(Default)]
struct SourceFacts {
    ends: Option<Ends>,
    /// The results of comparing the ends of the copies.
    histories: BTreeMap<PartitionId, History>,
    commits: GroupCommits,
    /// A warning for each reader of the topics whose offsets here may be old.
    warnings: Vec<String>,
}

/// The promotion of some read-only topics.
struct Switch<'a> {
    service: &'a MirrorService,
    link: &'a Link,
    topics: Vec<Arc<TopicImage>>,
}

pub(super) async fn promote(
    service: &MirrorService,
    link: &Link,
    &Promote { topics: ref names, quiet_ms, force, .. }: &Promote,
    is_dry_run: bool,
) -> Result<Response, String> {
    let quiet = Duration::from_millis(quiet_ms);
    if quiet > MAX_QUIET {
        return Err(format!("the quiet period is at most {} s", MAX_QUIET.as_secs()));
    }
    let all = Switch::of(service, link, names)?;
    let all = if force { all } else { all.with_last_metadata(names).await? };
    let switch = all.read_only();
    // A cancelled rollback gives up nothing.
    let following = all.in_states(|state| state != TopicState::RollingBack);
    let source = if following.topics.is_empty() {
        SourceFacts::default()
    } else if force {
        following.prepare_forced(quiet, is_dry_run).await
    } else {
        let ends = switch.wait_until_quiet(quiet).await?;
        if let Some(lag) = switch.wait_for_copy(&ends, names).await? {
            return Ok(Response::Lagging(lag));
        }
        let histories = ends.keys().map(|id| (*id, History::Same)).collect();
        SourceFacts { ends: Some(ends), histories, ..switch.copy_last_commits(is_dry_run).await? }
    };
    // Only a leader knows where the copy ends, which a rollback needs. A forced copy may still grow, so this comes last.
    let (report, _) = following.wait_for(LEADER_TIMEOUT, &|_, _| true).await;
    if let Some(ends) = source.ends.as_ref().filter(|_| !force) {
        switch.check_quiet(ends).await?;
    }
    let mut warnings = following.plan(&report, &source);
    warnings.extend(switch.topics.iter().filter(|topic| !following.topics.contains(topic)).map(|topic| {
        format!("the source keeps what the rollback of {} has written; a later one continues there", topic.name)
    }));
    warnings.extend(report.warnings());
    warnings.extend(switch.copied_denials());
    let topics = all.topics.iter().map(|topic| topic.name.to_string()).collect();
    if !is_dry_run {
        let positions = switch.topics.iter().map(|topic| (topic.id, common_ends(topic, &report)));
        let change = MirrorChange::Promote(positions.collect());
        service.controller.change_mirror(&link.definition, change).await.map_err(not_changed)?;
        if !all.wait_for(OPEN_TIMEOUT, &|_, progress| progress.is_writable).await.1 {
            warnings.push(
                "some partitions accept writes only when they have a leader; see `tidelog cluster status`".into(),
            );
        }
    }
    if let Some(ends) = source.ends.as_ref().filter(|_| force || !is_dry_run) {
        warnings.extend(following.late_writes(ends, force).await?);
    }
    Ok(Response::Promoted(Promotion { topics, warnings }))
}

/// Returns the offsets up to which a topic's partitions have the source's records. They are not known for a partition
/// that has diverged.
fn common_ends(topic: &TopicImage, report: &Report) -> BTreeMap<i32, i64> {
    let has_diverged = |index| topic.mirrored().and_then(|it| it.stopped.get(&index)).is_some_and(|stop| !stop.is_loss);
    topic.ids().filter(|id| !has_diverged(id.index)).filter_map(|id| Some((id.index, report.of(id)?.end))).collect()
}

impl<'a> Switch<'a> {
    fn of(service: &'a MirrorService, link: &'a Link, names: &[String]) -> Result<Self, String> {
        Ok(Switch { service, link, topics: find_topics(service, link, names)? })
    }

    fn read_only(&self) -> Self {
        self.in_states(|_| true)
    }

    /// Returns the part with the read-only topics in some states.
    fn in_states(&self, is_wanted: fn(TopicState) -> bool) -> Self {
        let topics = self.topics.iter().filter(|topic| topic.mirrored().is_some_and(|it| is_wanted(it.state)));
        Switch { topics: topics.cloned().collect(), ..*self }
    }

    /// Copies partitions and settings once more, and returns the topics that `arguments` select afterwards.
    async fn with_last_metadata(self, arguments: &[String]) -> Result<Self, String> {
        let before = self.read_only();
        if before.topics.is_empty() {
            return Ok(self);
        }
        before.check_states()?;
        let copied = sync::copy_topics(self.service, self.link).await;
        let problems = copied.map_err(|err| format!("{err}; if the source is gone, add --force"))?.problems;
        let after = Switch::of(self.service, self.link, arguments)?;
        after.check_problems(&problems, arguments).map(|()| after)
    }

    /// Fails if a command's arguments select a topic with a problem. That topic need not exist here.
    fn check_problems(&self, problems: &[(String, String)], arguments: &[String]) -> Result<(), String> {
        let known = self.topics.iter().map(|topic| topic.name.as_str());
        let names: Vec<&str> = known.chain(problems.iter().map(|(topic, _)| topic.as_str())).collect();
        let (chosen, _) = match_topics(&names, arguments)?;
        let problems = problems.iter().filter(|(topic, _)| chosen.contains(topic.as_str()));
        fail_if_any(problems.map(|(_, problem)| problem.clone()).collect())
    }

    /// Fails if a topic can't catch up.
    fn check_states(&self) -> Result<(), String> {
        let (mirror, mut problems) = (&self.link.definition.name, Vec::new());
        for (name, mirrored) in self.topics.iter().filter_map(|topic| Some((topic.name.as_str(), topic.mirrored()?))) {
            problems.extend(mirrored.stopped.iter().map(|(index, stop)| describe_stop(mirror, name, *index, stop)));
            if mirrored.state == TopicState::Reversing {
                problems
                    .push(format!("{name} waits for its promotion at the source; add --force to cancel the reversal"));
            } else if mirrored.state == TopicState::RollingBack {
                problems.push(format!("{name} is being rolled back; add --force to cancel the rollback"));
            } else if self.link.is_paused(self.service.node()) {
                problems.push(format!("{name} is paused; run `tidelog mirror resume {mirror}` first"));
            } else if mirrored.state == TopicState::Paused {
                problems.push(format!("{name} is paused; run `tidelog mirror resume {mirror} --topic {name}` first"));
            }
        }
        fail_if_any(problems)
    }

    /// Returns the source's high watermarks of all partitions.
    async fn source_ends(&self) -> Result<Ends, String> {
        let names: Vec<&str> = self.topics.iter().map(|topic| topic.name.as_str()).collect();
        let catalog = self.link.source.catalog(Some(&names)).await?;
        let known = self.link.source.offsets(&catalog, &|_, _| true, OffsetAt::End).await;
        let mut ends = Ends::new();
        for (topic, mirrored) in self.topics.iter().filter_map(|topic| Some((topic, topic.mirror.as_ref()?))) {
            let name = &topic.name;
            if origin(&catalog, name.as_str(), mirrored)?.partitions.len() != topic.partitions.len() {
                return Err(format!("{name} has another number of partitions at the source; try again"));
            }
            for id in topic.ids() {
                let unknown = || format!("{name}-{} has no leader at the source; try again, or add --force", id.index);
                ends.insert(id, *known.get(&(name.to_string(), id.index)).ok_or_else(unknown)?);
            }
        }
        Ok(ends)
    }

    async fn wait_until_quiet(&self, quiet: Duration) -> Result<Ends, String> {
        let ends = self.source_ends().await?;
        sleep(quiet).await;
        self.check_quiet(&ends).await.map(|()| ends)
    }

    /// Waits a moment for the copies to reach the source's `ends`. Returns the lag if they have not.
    async fn wait_for_copy(&self, ends: &Ends, arguments: &[String]) -> Result<Option<i64>, String> {
        let is_complete = |id, progress: Progress| {
            // A leader of an earlier version reports only this age.
            let is_recent = progress.source_end_age_ms.is_some_and(|age_ms| age_ms <= MAX_CONFIRMATION_AGE_MS);
            is_recent && !progress.is_unverified && ends.get(&id) == Some(&progress.end)
        };
        let (report, is_complete) = self.wait_for(LAG_TIMEOUT, &is_complete).await;
        if is_complete {
            return Ok(None);
        }
        Switch::of(self.service, self.link, arguments)?.read_only().check_states()?; // a partition may have stopped meanwhile
        self.check_quiet(ends).await?;
        let lags = ends.iter().map(|(id, end)| (end - report.of(*id).map_or(0, |it| it.end)).max(0));
        Ok(Some(lags.fold(0, i64::saturating_add)))
    }

    async fn check_quiet(&self, before: &Ends) -> Result<(), String> {
        match &self.grown_topics(before, &self.source_ends().await?)[..] {
            "" => Ok(()),
            topics => Err(format!("the source still gets writes to {topics}; stop the producers, and try again")),
        }
    }

    /// Returns the names of the topics whose ends differ, separated by commas.
    fn grown_topics(&self, before: &Ends, now: &Ends) -> String {
        let grown = self.topics.iter().filter(|topic| topic.ids().any(|id| before.get(&id) != now.get(&id)));
        shortened(grown.map(|topic| topic.name.to_string()).collect(), MAX_LINES).join(", ")
    }

    /// Checks whether the source got records during the promotion. That is an error, unless it is forced. Returns a warning.
    async fn late_writes(&self, before: &Ends, force: bool) -> Result<Option<String>, String> {
        let now = if force { in_time(self.source_ends()).await } else { self.source_ends().await };
        let topics = match now.map(|now| self.grown_topics(before, &now)) {
            Ok(topics) if topics.is_empty() => return Ok(None),
            Ok(topics) => topics,
            Err(err) => {
                return Ok(Some(format!("the source could not be checked for writes during the promotion: {err}")));
            }
        };
        let mirror = &self.link.definition.name;
        let late = format!(
            "the source still gets writes to {topics}, which may be missing here; `tidelog mirror verify {mirror}` shows where"
        );
        if force { Ok(Some(late)) } else { Err(format!("the topics are promoted, but {late}")) }
    }

    async fn report(&self) -> Report {
        report::gather(self.service, self.link, Some(self.topics.iter().map(|it| it.id).collect())).await
    }

    /// Polls the leaders until all partitions meet a condition. Returns the last report, and whether they do.
    async fn wait_for(
        &self,
        limit: Duration,
        is_met: &(dyn Fn(PartitionId, Progress) -> bool + Sync),
    ) -> (Report, bool) {
        let deadline = Instant::now() + limit;
        loop {
            let report = self.report().await;
            let are_met =
                self.topics.iter().flat_map(|it| it.ids()).all(|id| report.of(id).is_some_and(|it| is_met(id, it)));
            if are_met || Instant::now() >= deadline {
                return (report, are_met);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the offsets of all groups, and copies them except in a dry run.
    async fn copy_last_commits(&self, is_dry_run: bool) -> Result<SourceFacts, String> {
        let (mut concerns, mut groups) = (BTreeMap::<String, &str>::new(), Vec::new());
        for group in sync::source_groups(self.link).await?.into_iter().filter(|group| group.kind != "share") {
            groups.push(group.id.clone());
            let is_running = match group.state.as_str() {
                // Kafka lists groups with their states since 2.6.
                "" => self.link.source.client.group(&group.id).await.is_ok_and(|it| !it.members.is_empty()),
                state => !["Empty", "Dead"].contains(&state),
            };
            if is_running {
                concerns.insert(group.id, "has members at the source; its later commits there are not copied");
            }
        }
        let to_copy = if is_dry_run { &[][..] } else { &groups };
        let outcome = sync::copy_groups(self.service, self.link, to_copy, &BTreeSet::new()).await;
        fail_if_any(outcome.failures)?;
        let ahead = "has offsets at the source that the copy was not known to have; it may read records again";
        concerns.extend(outcome.ahead.iter().map(|group| (group.clone(), ahead)));
        let active = "has members here, so its newer offsets at the source were not copied";
        concerns.extend(outcome.active.into_iter().map(|group| (group, active)));
        let (commits, failures) = sync::read_commits(self.link, &groups).await;
        fail_if_any(failures)?;
        let names: BTreeSet<&str> = self.topics.iter().map(|topic| topic.name.as_str()).collect();
        let readers = commits.iter().filter(|(_, offsets)| offsets.keys().any(|(topic, _)| names.contains(&**topic)));
        let warnings = readers.filter_map(|(group, _)| Some(format!("the group {group} {}", concerns.get(group)?)));
        Ok(SourceFacts { warnings: shortened(warnings.collect(), MAX_LINES), commits, ..SourceFacts::default() })
    }

    /// Returns the lines of the topics' plans.
    fn plan(&self, report: &Report, SourceFacts { ends, histories, commits, warnings }: &SourceFacts) -> Vec<String> {
        let lines = self.topics.iter().flat_map(|topic| {
            let facts = |id: PartitionId| {
                let key = (topic.name.to_string(), id.index);
                let groups = commits.iter().filter_map(|(group, all)| Some((group.clone(), all.get(&key)?.offset)));
                let stop = topic.mirrored().and_then(|it| it.stopped.get(&id.index));
                Facts::Promotion(Promoted {
                    progress: report.of(id),
                    stop: stop.map(|stop| stop.reason.clone()),
                    history: histories.get(&id).copied(),
                    source_end: ends.as_ref().map(|ends| ends[&id]),
                    groups: groups.collect(),
                })
            };
            mirror_api::plan(topic.name.as_str(), &topic.ids().map(facts).collect::<Vec<_>>(), &[]).lines(&[])
        });
        [shortened(lines.collect(), MAX_PLAN_LINES), warnings.clone()].concat()
    }

    /// Compares the ends of the copies. One that is paused has not noticed if the source was restored.
    async fn histories(&self) -> BTreeMap<PartitionId, History> {
        let report = self.report().await;
        let copies = self.topics.iter().flat_map(|it| it.ids()).filter_map(|id| Some((id, report.of(id)?))).collect();
        let all =
            timeout(FORCED_TIMEOUT, history::of_copies(self.service, self.link, copies)).await.unwrap_or_default();
        all.into_iter().filter_map(|(id, history)| Some((id, history.ok()?))).collect()
    }

    /// Returns a warning for each copied ACL that denies writes to the topics. It may be meant only for the source.
    fn copied_denials(&self) -> Vec<String> {
        let image = self.service.image();
        let Some(mirror) = image.mirror(&self.link.definition.name) else { return Vec::new() };
        let denials = image.acls().iter().filter(|acl| {
            let is_about_writes =
                acl.resource == ResourceType::Topic && [Operation::Write, Operation::All].contains(&acl.operation);
            acl.permission == Permission::Deny && is_about_writes && mirror.copied_acls.contains(acl)
        });
        let applies = |acl: &Acl| self.topics.iter().any(|topic| acl.covers(topic.name.as_str()));
        let warning =
            |acl| format!("the ACL '{acl}' was copied; if it is only meant to lock the source, remove it here");
        shortened(denials.filter(applies).map(warning).collect(), MAX_LINES)
    }

    /// Returns all facts that the source still gives, and copies the offsets of its groups.
    async fn prepare_forced(&self, quiet: Duration, is_dry_run: bool) -> SourceFacts {
        let stale = |reason: String| {
            let cause = reason.split(';').next().unwrap_or_default(); // without the advice
            let warning =
                format!("the last commits of groups were not copied, so consumers may read records again: {cause}");
            SourceFacts { warnings: vec![warning], ..SourceFacts::default() }
        };
        match in_time(self.source_ends()).await {
            Ok(ends) => {
                if is_dry_run {
                    sleep(quiet).await; // or it would end too soon to notice a producer
                }
                let commits = in_time(self.copy_last_commits(is_dry_run)).await.unwrap_or_else(stale);
                SourceFacts { ends: Some(ends), histories: self.histories().await, ..commits }
            }
            Err(reason) => stale(reason),
        }
    }
}

/// Limits a step of a forced promotion.
async fn in_time<T>(step: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(FORCED_TIMEOUT, step).await.map_err(|_| "the source does not respond")?
}

fn fail_if_any(problems: Vec<String>) -> Result<(), String> {
    if problems.is_empty() { Ok(()) } else { Err(shortened(problems, MAX_LINES).join("\n")) }
}

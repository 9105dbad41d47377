//! A run: brokers, clients, faults, recovery, and the result. The order of the steps after the faults matters, because
//! later checks rely on earlier ones.

use std::cell::{Cell, RefCell};
use std::panic;
use std::sync::{Arc, Once};
use std::time::Duration;

use tokio::runtime::RngSeed;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::admin_tasks;
use super::amqp::AmqpWorkload;
use super::backups;
use super::client::{
    AclAdmin, Admin, CONSUMERS, Consumer, Context, Member, Producer, Reader, SHARE_CONSUMERS, ShareConsumer, Transactor,
};
use super::fault::Down;
use super::fleet::Fleet;
use super::handled;
use super::heal;
use super::mirror::MirrorWorkload;
use super::nemesis::Nemesis;
use super::node::{self, Node, Started};
use super::promises::{Finding, MAX_DELIVERIES, Rule};
use super::replicas;
use super::report::Report;
use super::scenario::Scenario;
use super::sqs::SqsWorkload;
use super::tampering::{BucketOfAll, Tampering};
use super::topics::{SimPartition, Topic, Topics};
use super::world::{Phase, World};
use crate::history;

/// The timeout of a run, in simulated time. No run comes near it, unless something hangs.
const RUN_TIMEOUT: Duration = Duration::from_secs(3_600);

/// The timeout for producers after the last fault. By then an idempotent producer must have an acknowledgement for each
/// of its batches.
const PRODUCER_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a seed with one broker.
pub fn run(seed: u64) -> Report {
    run_cluster(seed, 1)
}

/// Runs a seed with the given number of brokers.
pub fn run_cluster(seed: u64, brokers: u8) -> Report {
    run_with(seed, brokers, &Tampering::default())
}

/// Runs a seed that may also have transactional producers, groups of the new protocol, share groups, and permissions.
pub fn run_with_all_clients(seed: u64, brokers: u8) -> Report {
    run_with(seed, brokers, &Tampering { has_all_clients: true, ..Tampering::default() })
}

/// Runs a seed in which a disk stays bad. It needs at least three brokers.
pub fn run_with_bad_disk(seed: u64, brokers: u8) -> Report {
    run_with(seed, brokers, &Tampering { has_bad_disk: true, ..Tampering::default() })
}

/// Runs a seed with SQS clients.
pub fn run_with_sqs(seed: u64, brokers: u8) -> Report {
    run_with(seed, brokers, &Tampering { has_sqs: true, ..Tampering::default() })
}

/// Runs a seed with AMQP publishers and consumers.
pub fn run_with_amqp(seed: u64, brokers: u8) -> Report {
    run_with(seed, brokers, &Tampering { has_amqp: true, ..Tampering::default() })
}

/// Runs a seed in which a second cluster of the same size mirrors the first.
pub fn run_with_mirror(seed: u64, brokers: u8) -> Report {
    run_with(seed, brokers, &Tampering { is_mirrored: true, ..Tampering::default() })
}

/// Runs a seed whose brokers have tiered storage and backups, in a store that fails now and then.
pub fn run_with_bucket(seed: u64, brokers: u8) -> Report {
    run_with(
        seed,
        brokers,
        &Tampering { bucket: Some(BucketOfAll::new(Arc::new(|real| real))), ..Tampering::default() },
    )
}

/// Runs a seed with deliberate errors around the brokers.
pub(crate) fn run_with(seed: u64, brokers: u8, tampering: &Tampering) -> Report {
    begin_collecting_panics();
    let begun = std::time::Instant::now();
    let bucket = tampering.bucket.as_ref().map(BucketOfAll::renewed);
    let tampering = &Tampering { bucket, ..tampering.clone() };
    let mut report = in_simulated_time(seed, async {
        let world = World::new(seed);
        let scenario = Scenario::draw(&mut world.rng(), i32::from(brokers), tampering);
        tracing::info!(?scenario, "drawn");
        let fleet = Arc::new(Fleet::new(&world, scenario.configs(), scenario.founders(), tampering));
        if timeout(RUN_TIMEOUT, simulate(&world, &fleet, &scenario, tampering)).await.is_err() {
            world.report(Rule::NotHealed, format!("the run did not end within {RUN_TIMEOUT:?}"));
        }
        make_report((seed, brokers), &world, &fleet)
    });
    report.findings.extend(end_collecting_panics());
    report.took = begun.elapsed();
    report.option = match (tampering.has_all_clients, &tampering.bucket) {
        (true, _) => " --all-clients",
        (false, Some(_)) => " --bucket",
        (false, None) if tampering.has_amqp => " --amqp",
        (false, None) if tampering.has_bad_disk => " --bad-disk",
        (false, None) if tampering.has_sqs => " --sqs",
        (false, None) if tampering.is_mirrored => " --mirror",
        (false, None) => "",
    };
    report
}

/// Runs the work in simulated time. The clock stands still as long as any task can run, and then jumps to the next
/// timer.
pub(super) fn in_simulated_time<T>(seed: u64, work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(RngSeed::from_bytes(&seed.to_be_bytes()))
        .build()
        .expect("a runtime without I/O needs nothing from the machine");
    let done = runtime.block_on(async {
        BEGUN.set(Some(Instant::now()));
        work.await
    });
    BEGUN.set(None);
    done
}

/// Runs the brokers, the clients and the faults, and then the checks that need running brokers.
async fn simulate(world: &Arc<World>, fleet: &Arc<Fleet>, scenario: &Scenario, tampering: &Tampering) {
    let context = Context { world: world.clone(), fleet: fleet.clone(), topics: Arc::new(Topics::default()) };
    if !start_all(&context, context.fleet.founders(), "on an empty disk").await {
        return;
    }
    let mut admin = Admin::new(&context, "admin");
    let mut topics = Vec::new();
    for wanted in &scenario.topics {
        let topic = admin.create(wanted).await;
        context.topics.add(topic.clone());
        topics.push(topic);
    }
    let places =
        |numbers: &[usize]| -> Vec<SimPartition> { numbers.iter().flat_map(|at| topics[*at].places()).collect() };

    // The first tasks end by themselves soon after `Phase::Calm` begins. The second ones continue until `Phase::Over`.
    let (mut until_calm, mut until_over) = (JoinSet::new(), JoinSet::new());
    for (number, (style, to)) in scenario.producers.iter().enumerate() {
        let producer = Producer::new(&context, &format!("producer-{number}"), style.clone(), places(to));
        until_calm.spawn(producer.run());
    }
    for (number, of) in scenario.readers.iter().enumerate() {
        until_over.spawn(Reader::new(&context, &format!("reader-{number}"), places(of)).run());
    }
    for (number, (members, of)) in scenario.groups.iter().enumerate() {
        for member in 0..*members {
            until_over.spawn(Member::new(&context, &format!("group-{number}"), member, places(of)).run());
        }
    }
    let everywhere = || -> Vec<SimPartition> { topics.iter().flat_map(|topic| topic.places()).collect() };
    for number in 0..scenario.transactors {
        until_calm.spawn(Transactor::new(&context, &format!("transactor-{number}"), everywhere()).run());
        until_over
            .spawn(Reader::new(&context, &format!("committed-reader-{number}"), everywhere()).only_committed().run());
    }
    for number in 0..scenario.consumers {
        until_over.spawn(Consumer::new(&context, number, everywhere()).run());
    }
    let dead_letters = match scenario.sharers {
        0 => None,
        _ => Some(start_share_group(&context, &mut admin, scenario, &topics[0], &mut until_over).await),
    };
    let sqs = if tampering.has_sqs { Some(SqsWorkload::start(&context, &mut until_over).await) } else { None };
    let amqp = if tampering.has_amqp {
        Some(AmqpWorkload::start(&context, &mut admin, scenario, (&mut until_calm, &mut until_over)).await)
    } else {
        None
    };
    until_calm.spawn(admin_tasks::look_up_leaders(context.clone(), topics.clone()));
    if let Some(bucket) = &tampering.bucket {
        until_calm.spawn(backups::trouble_store(context.clone(), bucket.real.clone(), scenario.backup_trial));
    }
    if scenario.rights {
        until_calm.spawn(AclAdmin::new(&context).run());
    }
    if scenario.recreates_topic {
        until_calm.spawn(admin_tasks::recreate_topic(context.clone(), scenario.replication()));
    }
    if scenario.deletes_records {
        until_calm.spawn(admin_tasks::delete_records(context.clone(), topics.clone()));
    }
    if scenario.moves {
        until_calm.spawn(admin_tasks::move_partitions(context.clone(), topics.clone()));
    }
    if scenario.drains {
        until_calm.spawn(admin_tasks::drain_brokers(context.clone()));
    }
    let mut mirror = if tampering.is_mirrored { MirrorWorkload::start(&context, scenario).await } else { None };

    Nemesis::new(&context, scenario, tampering).run(scenario.fault_time).await;
    world.enter(Phase::Calm);
    if !heal::expect_all_up(&context).await {
        return replicas::expect_no_fork(&context);
    }
    // After a wiped disk, the last complete member may first have to bring a majority up to date.
    let time_limit = if scenario.wipes { heal::RECOVERY_TIMEOUT } else { heal::FAILOVER_TIMEOUT };
    if !heal::is_led_within(&context, None, time_limit).await {
        let what = format!("not all partitions are led {time_limit:?} after the last fault");
        world.report(Rule::NotHealed, what);
    }
    replicas::expect_no_fork(&context);
    if timeout(PRODUCER_TIMEOUT, join_all(&mut until_calm)).await.is_err() {
        let what =
            format!("{} producers or chores are not done {PRODUCER_TIMEOUT:?} after the last fault", until_calm.len());
        world.report(Rule::NotHealed, what);
    }
    until_calm.shutdown().await;
    if scenario.moves || scenario.drains {
        heal::expect_no_moves(&context).await;
    }
    // `replicas::expect_equal` needs a record that is newer than any old copy that a moving partition left behind.
    heal::expect_writable(&context, "the last fault").await;
    for (number, (_, of)) in scenario.groups.iter().enumerate() {
        heal::expect_caught_up(&context, &format!("group-{number}"), &places(of)).await;
    }
    if scenario.consumers > 0 {
        heal::expect_caught_up(&context, CONSUMERS, &everywhere()).await;
    }
    if let Some(dead_letters) = dead_letters {
        handled::expect_all_handled(&context, &topics[0], dead_letters.place(0)).await;
    }
    if let Some(sqs) = sqs {
        sqs.check().await;
    }
    if let Some(amqp) = amqp {
        amqp.check().await;
    }
    world.enter(Phase::Over);
    join_all(&mut until_over).await;
    heal::read_all_records(&context, "auditor-1", false).await;
    if scenario.transactors > 0 {
        heal::read_all_records(&context, "committed-auditor-1", true).await;
    }
    replicas::expect_equal(&context).await;
    if let Some(workload) = &mut mirror
        && workload.check().await.is_none()
    {
        mirror = None;
    }
    if !context.fleet.is_alone() {
        heal::expect_left_shards_removed(&context).await;
    }
    // With `durability=relaxed`, records may be lost if all brokers lose power.
    all_down(fleet.nodes(), if scenario.fsync { Down::PowerCut } else { Down::Kill }).await;
    if start_all(&context, fleet.nodes(), "after the run").await {
        heal::read_all_records(&context, "auditor-2", false).await;
        if scenario.transactors > 0 {
            heal::read_all_records(&context, "committed-auditor-2", true).await;
        }
        if let Some(bucket) = &tampering.bucket
            && backups::restore_all(&context, &bucket.real).await
        {
            heal::expect_writable(&context, "the restore").await;
            heal::read_all_records(&context, "auditor-3", false).await;
            replicas::expect_equal(&context).await;
            replicas::expect_no_fork(&context);
        }
        if let Some(mirror) = mirror {
            mirror.go_back(&context).await;
        }
        all_down(fleet.nodes(), Down::Stop).await;
    }
}

/// Starts the members of the share group. Returns the topic for its dead letters, which is not in `context.topics`: the
/// broker writes to it, so it does not fit into the checks of what clients wrote.
async fn start_share_group(
    context: &Context,
    admin: &mut Admin,
    scenario: &Scenario,
    topic: &Arc<Topic>,
    until_over: &mut JoinSet<()>,
) -> Arc<Topic> {
    let dead_letters = admin.create(&scenario.dead_letters).await;
    let settings = [
        ("share.auto.offset.reset", "earliest"),
        ("share.delivery.count.limit", &*MAX_DELIVERIES.to_string()),
        ("errors.deadletterqueue.topic.name", &*dead_letters.name),
    ];
    admin.configure_group(SHARE_CONSUMERS, &settings).await;
    for number in 0..scenario.sharers {
        until_over.spawn(ShareConsumer::new(context, number, topic.places().collect()).run());
    }
    dead_letters
}

/// Starts brokers at the same time. Returns true if all of them run. Reports those that do not. `when` completes "did
/// not start".
pub(super) async fn start_all(context: &Context, nodes: &[Arc<Node>], when: &str) -> bool {
    let mut starts = JoinSet::new();
    for node in nodes {
        let node = node.clone();
        starts.spawn(async move { (node.id(), node.start(node::START_TIMEOUT).await) });
    }
    let mut all = true;
    while let Some(started) = starts.join_next().await {
        let what = match started {
            Ok((_, Started::Up)) | Err(_) => continue,
            Ok((id, Started::Failed(reason))) => format!("broker {id} did not start {when}: {reason}"),
            Ok((id, Started::NotYet)) => {
                format!("broker {id} took more than {:?} to start {when}", node::START_TIMEOUT)
            }
        };
        all = false;
        context.world.report(Rule::Unavailable, what);
    }
    all
}

/// Takes brokers down at the same time.
pub(super) async fn all_down(nodes: &[Arc<Node>], how: Down) {
    let mut ends = JoinSet::new();
    for node in nodes {
        let node = node.clone();
        ends.spawn(async move { node.down(how).await });
    }
    join_all(&mut ends).await;
}

async fn join_all(tasks: &mut JoinSet<()>) {
    while tasks.join_next().await.is_some() {}
}

/// Returns the simulated time since the run on this thread began.
pub(super) fn elapsed() -> Duration {
    BEGUN.get().map_or(Duration::ZERO, |begun| begun.elapsed())
}

/// Checks the history, and returns the result of the run.
fn make_report((seed, brokers): (u64, u8), world: &World, fleet: &Fleet) -> Report {
    let history = world.history.history();
    let mut findings = world.findings();
    for history::Finding { check, what } in history::check(&history) {
        findings.push(Finding::new(Rule::History(check), what));
    }
    world.trace.add(&history.events);
    for node in fleet.nodes() {
        world.trace.add(node.disk().digest());
    }
    Report {
        seed,
        brokers,
        findings,
        counts: world.counts(),
        simulated: world.clock.elapsed(),
        // The caller sets these two.
        option: "",
        took: Duration::ZERO,
        digest: world.trace.digest(),
    }
}

thread_local! {
    /// The start of this thread's run, in simulated time.
    static BEGUN: Cell<Option<Instant>> = const { Cell::new(None) };
    /// True while this thread collects panics.
    static COLLECTS_PANICS: Cell<bool> = const { Cell::new(false) };
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Collects this thread's panics from now on. A task that panics ends alone, and would otherwise go unnoticed.
fn begin_collecting_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if COLLECTS_PANICS.get() {
                PANICS.with_borrow_mut(|panics| panics.push(info.to_string()));
            }
            before(info);
        }));
    });
    COLLECTS_PANICS.set(true);
    PANICS.take();
}

fn end_collecting_panics() -> impl Iterator<Item = Finding> {
    COLLECTS_PANICS.set(false);
    PANICS.take().into_iter().map(|what| Finding::new(Rule::Panicked, what))
}

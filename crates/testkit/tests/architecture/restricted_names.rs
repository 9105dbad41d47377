//! Names that only some crates may use. For example, a crate that uses files, clocks, threads or random numbers
//! directly cannot be simulated. Comments, strings and tests may contain any name.

use crate::assert_no_offences;
use crate::workspace::{Line, code};

/// Names, and the only places that may use them.
struct Rule {
    names: &'static [&'static str],
    /// The beginnings of the allowed paths. The list `exempt` of [`check`] adds to it.
    only: &'static [&'static str],
    reason: &'static str,
}

/// The test tools and the command line are separate processes, which are never simulated.
const PROCESSES: [&str; 3] = ["crates/cli/", "crates/testkit/", "crates/tidelog/"];

/// Fails if code uses a name in a place that neither its rule nor `exempt` allows.
#[track_caller]
fn check(rules: &[Rule], exempt: &[&str]) {
    let lines = code();
    // If the sources move, this test must not pass just because it finds none.
    assert!(lines.len() > 10_000, "only {} lines of code were found", lines.len());
    let under = |line: &Line, paths: &[&str]| paths.iter().any(|path| line.path.starts_with(path));
    for Rule { names, only, reason } in rules {
        let strangers = lines.iter().filter(|line| !under(line, only) && !under(line, exempt));
        let offences = strangers.filter_map(|line| {
            let name = names.iter().find(|name| line.contains_word(name))?;
            Some(format!("{}:{}: names {name}", line.path, line.number))
        });
        assert_no_offences(reason, offences.collect());
    }
}

#[test]
fn only_disk_touches_files() {
    let files = Rule {
        names: &["fs", "memmap2", "pwritev", "O_DIRECT"],
        // These are the program's own files: configuration, `--ready-file`, the input of `tidelog produce`, manual
        // pages. A bucket may be a directory, and the tools of AWS keep credentials in files. It has a simulated twin, too.
        only: &[
            "crates/base/os/src/",
            "crates/base/text-file/src/files.rs",
            "crates/services/container/src/",
            "crates/storage/disk/src/",
            "crates/cli/src/",
            "crates/tidelog/src/",
            "crates/storage/bucket/src/",
        ],
        reason: "files are behind `disk::Disk`, whose simulated twin crashes and fills up on demand:",
    };
    check(&[files], &["crates/testkit/"]);
}

#[test]
fn only_raft_names_openraft_and_only_the_wire_names_kafka_protocol() {
    let openraft = Rule {
        names: &["openraft", "openraft_rt_tokio"],
        only: &["crates/cluster/raft/src/core/"],
        reason: "openraft is an implementation of `raft`'s interface, not a part of it:",
    };
    let kafka = Rule {
        names: &["kafka_protocol"],
        only: &["crates/clients/wire/src/", "crates/clients/client/src/"],
        reason: "below the broker nobody knows Kafka's messages:",
    };
    check(&[openraft, kafka], &[]);
}

#[test]
fn time_randomness_and_threads_come_through_the_seams() {
    let seams: &[&str] = &["crates/base/model/src/seams.rs"];
    let wall_clock =
        Rule { names: &["SystemTime", "chrono"], only: seams, reason: "the wall clock is `model::Clock`:" };
    let randomness = Rule {
        names: &["rand", "thread_rng", "getrandom", "Uuid::new_v4", "RandomState"],
        // openraft asks for random numbers here, and gets them from a seed.
        only: &["crates/base/model/src/seams.rs", "crates/cluster/raft/src/core/runtime.rs"],
        reason: "random bytes come from `model::Random`:",
    };
    let threads = Rule {
        names: &["thread::spawn", "thread::Builder", "thread::scope", "spawn_blocking", "block_in_place"],
        only: seams,
        reason: "threads come from `model::Executor`:",
    };
    check(&[wall_clock, randomness, threads], &PROCESSES);
}

#[test]
fn a_stopwatch_is_tokios() {
    let lines = code();
    let held = lines.iter().filter(|line| !PROCESSES.iter().any(|path| line.path.starts_with(path)));
    let offences = held.filter(|line| ["std", "time", "Instant"].iter().all(|word| line.contains_word(word)));
    assert_no_offences(
        "`tokio::time::Instant` goes by simulated time, the standard library's does not:",
        offences.map(|line| format!("{}:{}: {}", line.path, line.number, line.code.trim())).collect(),
    );
}

#[test]
fn apply_uses_no_clock_and_no_randomness() {
    // Every replica applies the same entries of the Raft log, and must get the same state.
    let clock = Rule {
        names: &["Clock", "now_ms()", "tokio::time"],
        only: &[
            "crates/base/model/",
            "crates/cluster/node/",
            "crates/services/",
            "crates/frontends/",
            "crates/clients/admin/",
            "crates/clients/client/",
            "crates/clients/setup/",
            // Heartbeats, timeouts and nonces. Apply does not use them.
            "crates/cluster/peer/",
            // The time limits of requests to an object store.
            "crates/storage/bucket/",
            // Heartbeats during a long upload.
            "crates/cluster/backup/",
            // The age of the calls that wait for a disk. It is only reported.
            "crates/storage/disk/src/real/in_flight.rs",
            // The interval at which a write checks that its file still exists.
            "crates/storage/disk/src/real/deleted.rs",
            // Timers of the journal's writer, and of openraft.
            "crates/storage/journal/src/writer/",
            "crates/cluster/raft/src/core/",
            // The leader's lease gets its clock from here.
            "crates/cluster/raft/src/config.rs",
            // The time of a follower's last message to the leader.
            "crates/cluster/raft/src/members.rs",
            // The handle waits for the response to a command. Apply is in another module.
            "crates/cluster/controller/src/controller/",
            // Requests wait here for a checkpoint, before they become entries.
            "crates/cluster/shard/src/journal_limit.rs",
        ],
        reason: "time comes in as an argument, or with the entry:",
    };
    let lots = Rule {
        names: &["Random"],
        only: &[
            "crates/base/model/",
            "crates/cluster/node/",
            "crates/services/",
            "crates/frontends/kafka/src/fetch_sessions.rs",
            "crates/cluster/peer/",
            // The names of streams in the bucket.
            "crates/cluster/backup/",
            // Nonces of encrypted objects, and the bucket's id. No entry has them.
            "crates/storage/bucket/",
            // Nonces of logins, salts of new passwords, the passwords themselves, and sessions.
            "crates/clients/client/",
            "crates/clients/admin/src/user/",
            "crates/frontends/http-common/src/sessions.rs",
            // The partition of a record without a key.
            "crates/frontends/http-records/",
            // Member ids and topic ids are chosen before they are proposed.
            "crates/domain/coordinator/src/classic/",
            "crates/domain/coordinator/src/consumer/",
            "crates/domain/coordinator/src/groups.rs",
            "crates/cluster/controller/src/controller/",
        ],
        reason: "what is drawn by lot stands in the entry:",
    };
    check(&[clock, lots], &PROCESSES);
}

#[test]
fn no_order_depends_on_a_random_hash() {
    let maps = Rule {
        names: &["HashMap", "HashSet"],
        only: &[],
        reason: "iteration order would differ in each run: take BTreeMap, or FxHashMap where only looked up:",
    };
    check(&[maps], &PROCESSES);
}

#[test]
fn unsafe_stands_in_one_module() {
    let rule = Rule {
        names: &["unsafe", "unsafe_code"],
        only: &["crates/base/os/src/raw.rs"],
        reason: "`unsafe` stands in one module, each use with its argument:",
    };
    check(&[rule], &[]);
}

#[test]
fn only_the_binary_prints() {
    let rule = Rule {
        names: &["println!", "eprintln!", "print!", "eprint!", "process::exit"],
        only: &["crates/cli/", "crates/tidelog/"],
        reason: "a library tells by `tracing` or by an error:",
    };
    check(&[rule], &["crates/testkit/"]);
}

#[test]
fn a_front_end_leaves_the_guarantees_to_the_services() {
    let names = [
        "bucket_access",
        "disk_space",
        "append_own",
        "check_own",
        "admit_bytes",
        "append_here",
        "append_in_term",
        "reserve_space",
        "AppendEntry",
        "Gateway",
        "create_automatically",
        "raise_replication_factor",
        "recreate_empty",
        "move_leadership",
        "log_change",
        "ask_group_to_write",
        "EnlistRequest",
        "check_fence",
        "read_once",
        "charge_within",
        "charge_locked",
    ];
    // A service gives access to its node, which has these. The console has no node, but other things with such names.
    let members = [".controller", "broker.create(", "broker.grow(", "Request::Commit(", "Request::Delete"];
    let lines = code();
    let front_ends = lines.iter().filter(|line| line.path.starts_with("crates/frontends/"));
    let offences = front_ends.filter_map(|line| {
        let name = names.iter().find(|name| line.contains_word(name));
        let has_node = !line.path.starts_with("crates/frontends/console/");
        let name = name.or_else(|| members.iter().find(|member| has_node && line.code.contains(**member)))?;
        Some(format!("{}:{}: names {name}", line.path, line.number))
    });
    assert_no_offences("call the service that checks this for every protocol:", offences.collect());
}

#[test]
fn a_handler_holds_no_state() {
    let lines = code();
    let handlers = lines.iter().filter(|line| line.path.starts_with("crates/frontends/kafka/src/api/"));
    let state = ["static", "Mutex", "RwLock", "RefCell", "OnceLock", "LazyLock", "thread_local!"];
    let offences = handlers.filter_map(|line| {
        let word = state.iter().find(|word| line.contains_word(word))?;
        Some(format!("{}:{}: names {word}", line.path, line.number))
    });
    assert_no_offences("what outlives a request belongs to a service, not to a handler:", offences.collect());
}

//! System calls, which strace counts, and sleeps, which the kernel counts for each thread.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

use rustix::process::Signal;
use support::{LIMIT, attach_strace};
use testkit::process::{Broker, Usage};

use crate::budget::{Column, check};
use crate::requests;

/// The number of requests before the counts begin.
const WARM_UP: usize = 200;

/// The number of requests in each count. With that many, a checkpoint that falls into a count weighs little.
const COUNTED: usize = 2_000;

/// Starts a broker that has two cores on every machine. The number of cores decides how many threads a request passes.
pub(crate) fn broker_on_two_cores() -> Broker {
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux");
    let allowed =
        status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).expect("a list such as 0-3,8");
    let cores = allowed.trim().split(',').flat_map(|range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        first.parse::<u32>().unwrap()..=last.parse().unwrap()
    });
    let two: Vec<String> = cores.take(2).map(|core| core.to_string()).collect();
    Broker::launch().set("shards.per.broker", 2).under(["taskset", "--cpu-list", &two.join(",")]).start().unwrap()
}

/// Sends a request, and returns its response.
pub(crate) fn exchange(stream: &mut TcpStream, frame: &[u8]) -> Vec<u8> {
    stream.write_all(frame).expect("the broker reads");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("the broker answers");
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).expect("a whole response");
    response
}

/// Counts the system calls of a process while `work` runs: all, or those that strace's arguments choose.
pub(crate) fn calls(process: u32, folder: &Path, which: &[&str], work: impl FnOnce()) -> f64 {
    let summary = folder.join("calls");
    let mut strace = attach_strace(process, &summary, ["-c"].iter().chain(which));
    work();
    strace.signal(Signal::INT).expect("strace runs");
    strace.wait(LIMIT).expect("strace ends");
    let summary = std::fs::read_to_string(summary).expect("strace's summary");
    // The last line has the sums: percent, seconds, microseconds for a call, calls, errors.
    let total = summary.lines().last().and_then(|line| line.split_whitespace().nth(3)?.parse().ok());
    total.unwrap_or_else(|| panic!("no sum in {summary}"))
}

#[test]
fn a_request_takes_no_more_system_calls_and_sleeps_than_its_budget() {
    let mut broker = broker_on_two_cores();
    let mut stream = TcpStream::connect(broker.address()).expect("a running broker");
    stream.set_nodelay(true).expect("an open socket");
    requests::preparation().iter().for_each(|frame| drop(exchange(&mut stream, frame)));
    let process = broker.process().id();
    let folder = tempfile::tempdir().expect("a directory");
    for (request, frame) in requests::all() {
        let mut send = |times: usize| (0..times).for_each(|_| drop(exchange(&mut stream, &frame)));
        send(WARM_UP);
        let sleeps = || Usage::of(process).expect("the broker runs").sleeps as f64;
        let before = sleeps();
        send(COUNTED);
        check(request, Column::Sleeps, (sleeps() - before) / COUNTED as f64);
        let calls = calls(process, folder.path(), &[], || send(COUNTED));
        check(request, Column::SystemCalls, calls / COUNTED as f64);
    }
}

//! Prints the table. Each row is printed when it is measured.

use std::fs;
use std::time::Duration;

use crate::contender::Contender;
use crate::figures::{Figures, median};
use crate::rows::Row;

/// Prints the contenders, and the names of the columns.
pub(crate) fn head(contenders: &[Contender]) {
    legend(contenders);
    println!(
        "\n{:<15} {:>1} {:>9} {:>7} {:>9} {:>9} {:>8} {:>9} {:>8} {:>7} {:>7}  ratios to a, round by round",
        "row", "", "records/s", "MB/s", "p50", "p99", "CPU s/M", "sleeps/rq", "calls/rq", "disk/B", "memory"
    );
}

fn legend(contenders: &[Contender]) {
    machine();
    for (letter, contender) in ('a'..).zip(contenders) {
        println!("{letter}: {contender}");
    }
}

/// Prints the contenders, and the names of the columns for sustained loads.
pub(crate) fn sustained_head(contenders: &[Contender]) {
    legend(contenders);
    println!(
        "\n{:>10} {:>1} {:>7} {:>9} {:>9} {:>8} {:>7} {:>11} {:>9}  ratios to a, round by round",
        "partitions", "", "MB/s", "p50", "p99", "CPU s/M", "disk/B", "paced: MB/s", "longest"
    );
}

/// Prints one line for each contender: the medians of its rounds at the highest rate, and the longest delay of all paced ones.
pub(crate) fn sustained_row(partitions: i32, highest: &[Vec<Figures>], paced: &[Vec<Figures>]) {
    for (letter, (rounds, paced)) in ('a'..).zip(highest.iter().zip(paced)) {
        let of = |figure| median_of(rounds, figure);
        println!(
            "{partitions:>10} {letter:>1} {:>7} {:>9} {:>9} {:>8} {:>7} {:>11} {:>9}  {}",
            or_dash(of(|figures| Some(figures.megabytes_per_second())), 0),
            time(of(p50)),
            time(of(p99)),
            or_dash(of(Figures::cpu), 2),
            or_dash(of(Figures::disk_bytes), 2),
            or_dash(median_of(paced, |figures| Some(figures.megabytes_per_second())), 0),
            time(paced.iter().filter_map(|figures| figures.latency(1.0)).max().map(|longest| longest.as_secs_f64())),
            ratios(rounds, &highest[0]),
        );
    }
}

/// Prints the machine.
pub(crate) fn machine() {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let processors = std::thread::available_parallelism().map_or(0, usize::from);
    let cpu = read("/proc/cpuinfo");
    let cpu =
        cpu.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": ")).map_or("?", |(_, name)| name);
    let kernel = read("/proc/sys/kernel/osrelease");
    let load = read("/proc/loadavg");
    let load: Vec<&str> = load.split_whitespace().take(3).collect();
    println!("{processors} cores of {cpu}, Linux {}, load {} at the start", kernel.trim(), load.join(" "));
}

/// Prints one line for each contender: the median of each figure over all rounds. Rounds beyond those of the
/// contenders are the bare program's.
pub(crate) fn row(row: Row, contenders: &[Contender], all: &[Vec<Figures>], stolen: f64) {
    let (first, bare) = (&all[0], all.get(contenders.len()));
    for (number, (letter, rounds)) in ('a'..).zip(all).enumerate() {
        let contender = contenders.get(number);
        let mut remarks = match contender {
            None => "a bare program that syncs a journal and appends to segments".to_owned(),
            Some(_) if number == 0 => format!("stolen: {:.0} %", stolen * 100.0),
            Some(_) => ratios(rounds, first),
        };
        if let Some(bare) = bare.filter(|_| contender.is_some_and(Contender::is_synced_tidelog)) {
            remarks += &format!("; to the bare program: {}", ratios(rounds, bare));
        }
        let of = |figure| median_of(rounds, figure);
        let latency = |figure| time(of(figure));
        println!(
            "{:<15} {letter:>1} {:>9} {:>7} {:>9} {:>9} {:>8} {:>9} {:>8} {:>7} {:>7}  {}",
            row.name(),
            or_dash(of(speed), 0),
            or_dash(of(|figures| speed(figures).map(|_| figures.megabytes_per_second())), 1),
            latency(p50),
            latency(p99),
            or_dash(of(Figures::cpu), 2),
            or_dash(of(Figures::sleeps), 2),
            or_dash(of(Figures::calls), 2),
            or_dash(of(Figures::disk_bytes), 2),
            of(|figures| Some((figures.usage?.memory_kib >> 10) as f64))
                .map_or("-".to_owned(), |mib| format!("{mib} M")),
            remarks,
        );
    }
}

/// Prints a line about single messages: the median of each figure over all rounds.
pub(crate) fn message_row(load: &str, system: &str, rounds: &[Figures]) {
    let of = |figure| median_of(rounds, figure);
    println!(
        "{load:<12} {system:<38} {:>10} {:>9} {:>9} {:>8}",
        or_dash(of(speed), 0),
        time(of(p50)),
        time(of(p99)),
        or_dash(of(Figures::cpu), 2)
    );
}

/// The records per second. Rows that only measure starts have no bytes, and no speed.
fn speed(figures: &Figures) -> Option<f64> {
    (figures.bytes > 0).then(|| figures.records_per_second())
}

fn p50(figures: &Figures) -> Option<f64> {
    figures.latency(0.5).map(|latency| latency.as_secs_f64())
}

fn p99(figures: &Figures) -> Option<f64> {
    figures.latency(0.99).map(|latency| latency.as_secs_f64())
}

fn median_of(rounds: &[Figures], figure: fn(&Figures) -> Option<f64>) -> Option<f64> {
    median(rounds.iter().filter_map(figure).collect())
}

/// Compares a contender to the first one: the median of the ratios of each round. More records are better, and less of
/// everything else.
fn ratios(rounds: &[Figures], first: &[Figures]) -> String {
    let of = |name: &str, figure: fn(&Figures) -> Option<f64>| {
        let ratio = |(own, first)| Some(figure(own)? / figure(first)?);
        median(rounds.iter().zip(first).filter_map(ratio).collect()).map(|ratio| format!("{name} x{ratio:.2}"))
    };
    let all = [of("records/s", speed), of("CPU", Figures::cpu), of("p50", p50), of("p99", p99)];
    all.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn or_dash(value: Option<f64>, digits: usize) -> String {
    value.map_or("-".to_owned(), |value| format!("{value:.digits$}"))
}

fn time(seconds: Option<f64>) -> String {
    match seconds.map(|seconds| Duration::from_secs_f64(seconds).as_micros()) {
        None => "-".to_owned(),
        Some(micros @ ..10_000) => format!("{micros} us"),
        Some(micros) => format!("{:.1} ms", micros as f64 / 1000.0),
    }
}

//! Feeds each target its corpus, and seeded mutations of it.

use std::fs;
use std::panic::catch_unwind;
use std::path::Path;

use fastrand::Rng;

/// Values at which lengths and counts tend to overflow.
const EXTREMES: [u32; 6] = [0, 1, 0x7f, 0x7fff_ffff, 0x8000_0000, u32::MAX];

fn replay(name: &str, mutations: usize) {
    let target = crate::target(name).unwrap();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(name);
    let mut corpus: Vec<Vec<u8>> =
        fs::read_dir(folder).unwrap().map(|file| fs::read(file.unwrap().path()).unwrap()).collect();
    corpus.sort();
    let mut rng = Rng::with_seed(1);
    let mutated = (0..mutations).map(|_| {
        let mut input = corpus[rng.usize(..corpus.len())].clone();
        for _ in 0..rng.usize(1..=4) {
            mutate(&mut input, &corpus, &mut rng);
        }
        input
    });
    for input in corpus.iter().cloned().chain(mutated) {
        assert!(catch_unwind(|| target(&input)).is_ok(), "{name} has failed on {input:02x?}");
    }
}

/// Replaces a few bytes of an input.
fn mutate(input: &mut Vec<u8>, corpus: &[Vec<u8>], rng: &mut Rng) {
    let at = rng.usize(..=input.len());
    let (removed, inserted) = match rng.u8(..6) {
        0 => (1, vec![input.get(at).unwrap_or(&0) ^ 1 << rng.u8(..8)]),
        1 => (1, vec![rng.u8(..)]),
        2 => (4, EXTREMES[rng.usize(..EXTREMES.len())].to_be_bytes().into()),
        3 => (4, EXTREMES[rng.usize(..EXTREMES.len())].to_le_bytes().into()),
        4 => (rng.usize(1..=16), Vec::new()),
        _ => {
            let other = &corpus[rng.usize(..corpus.len())];
            let from = rng.usize(..=other.len());
            (0, other[from..].iter().copied().take(rng.usize(1..=64)).collect())
        }
    };
    input.splice(at..input.len().min(at + removed), inserted);
}

#[test]
fn requests_survive_mutations() {
    replay("requests", 50_000);
}

#[test]
fn batches_survive_mutations() {
    replay("batches", 50_000);
}

#[test]
fn segments_survive_mutations() {
    replay("segments", 2_000);
}

#[test]
fn journals_survive_mutations() {
    replay("journals", 4_000);
}

#[test]
fn manifests_survive_mutations() {
    replay("manifests", 10_000);
}

#[test]
fn group_records_survive_mutations() {
    replay("group_records", 20_000);
}

#[test]
fn logins_survive_mutations() {
    replay("logins", 2_000);
}

#[test]
fn amqp_frames_survive_mutations() {
    replay("amqp_frames", 5_000);
}

#[test]
fn sqs_requests_survive_mutations() {
    replay("sqs_requests", 2_000);
}

#[test]
fn redis_requests_survive_mutations() {
    replay("redis_requests", 2_000);
}

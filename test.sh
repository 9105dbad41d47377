#!/usr/bin/env bash
# Runs the tests on any Linux with Rust and a C compiler. It needs no root, and installs what it can into target/tools.
#
#   ./test.sh                  the crates, the simulation, crashes, kafkajs, Kafka's tools and librdkafka
#   ./test.sh --extended       all other tests: more clients and crashes, faults, packages, Kubernetes, the manual
#   ./test.sh --all            both of these in one run, which is faster than two
#   ./test.sh --fast           only the crates and the simulation; installs nothing
#   ./test.sh --clients        only the tests with real processes, the extended ones too
#   ./test.sh --fuzz           the fuzz targets under libFuzzer; the other runs replay them with seeded input
#   ./test.sh --install        only installs the tools for all tests
#   ./test.sh NAME...          only the tests with NAME in their names (also after an option)
#   ./test.sh --sudo           runs the few tests that need root with sudo (also with other options)
#
# Tests that this machine can't run are listed at the end, with the command that enables them. With CI=true they are failures.
set -uo pipefail
cd "$(dirname "$0")"

parts=()
names=()
export USE_SUDO=false
for argument; do
  case $argument in
    --fast) parts+=(crates) ;;
    --extended) parts+=(extended validation) ;;
    --all) parts+=(crates core extended validation) ;;
    --clients) parts+=(core extended) ;;
    --fuzz | --install) parts+=("${argument#--}") ;;
    --sudo) USE_SUDO=true ;;
    --help | -h) sed -n '2,14s/^# \{0,1\}//p' "$0"; exit 0 ;;
    -*) echo "test.sh: unknown option $argument: see ./test.sh --help" >&2; exit 2 ;;
    *) names+=("$argument") ;;
  esac
done
if [ ${#parts[@]} = 0 ]; then
  parts=(crates core)
  [ ${#names[@]} = 0 ] || parts+=(extended)
fi
# runs PART...: returns true if one of these parts runs.
runs() {
  local part
  for part; do [[ " ${parts[*]} " != *" $part "* ]] || return 0; done
  return 1
}

export RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/tests/scripts/rustc.sh}
source tests/scripts/steps.sh
source tests/scripts/pool.sh
source tests/scripts/tools.sh

for program in cargo cc; do
  has $program || { echo "test.sh: $program is missing: the tests need Rust and a C compiler" >&2; exit 1; }
done
if $USE_SUDO; then keep_sudo || exit 1; fi

if runs install; then
  install_core_tools
  install_extended_tools
  [ ! -s "$RUN/failed" ]
  exit
fi

# librdkafka and libFuzzer are compiled from source.
if runs core extended && ! { has c++ && has make; }; then
  not_run compilers "all tests with real clients, crashes and packages"
  parts=("${parts[@]/core/}")
  parts=("${parts[@]/extended/}")
fi
if runs fuzz && ! has c++; then
  not_run compilers "all fuzz tests"
  parts=("${parts[@]/fuzz/}")
fi

echo "The plan, with the minutes on two cores. A first run also compiles for about 25 minutes, into 10 GB in target/."
! runs crates || echo "    8  the crates' own tests and the simulation; the first results come within 3 minutes"
! runs core || echo "    5  crashes, kafkajs, Kafka's tools and librdkafka; installs Node.js and Java libraries into target/tools"
! runs extended || echo "   17  the extended tests; installs 2.5 GB of tools into target/tools"
! runs fuzz || echo "    2  fuzzing"

unset PYTHONDONTWRITEBYTECODE # or each test would compile its Python packages again
cores=$(nproc)

# The tests in tests/ that are not extended, by their programs and modules.
CORE_TESTS=$'^tests/crashes\t.*\t(catching_up|cluster|moves|queue|under_load)::'
CORE_TESTS+=$'|^tests/clients\t.*\t(articles|cluster|java|java_admin|java_groups|kafkajs|librdkafka)::'

crate_tests() {
  # The journal needs few dependencies. With --workspace they get the same features as later, and are compiled once.
  step "The journal's tests"
  build_tests --workspace --test journal && pool "$cores" < <(as_programs <"$BUILT")
  step "Building the other crates' tests"
  build_tests --workspace --tests || return
  step "The other crates' tests"
  # These two programs have tests that need a result of their own: the command line's start other programs, which may be
  # missing, and the simulation's are long.
  pool "$cores" < <(grep -v -e $'^journal/journal\t' -e $'^tidelog/cli\t' -e $'^testkit/testkit\t' "$BUILT" | as_programs)
  pool $((2 * cores)) < <(grep $'^tidelog/cli\t' "$BUILT" | as_tests)
  grep $'^testkit/testkit\t' "$BUILT" | as_tests >"$RUN/simulation"
}

# The tests that need no real time. They take the CPU time that other tests leave while they wait for their processes.
untimed_tests() {
  renice -n 19 -p $BASHPID >/dev/null
  # They can wait long for a core, so their limit is CPU time. The clock only ends a job that sleeps forever.
  ulimit -t $((15 * 60))
  JOB_TIMEOUT=60m
  if [ -e "$RUN/simulation" ]; then
    pool "$cores" <"$RUN/simulation"
    count_tests "doc comments" cargo test --locked --quiet --no-fail-fast --workspace --doc -- "${names[@]}"
  fi
  if runs validation; then
    # Raft's tests again, with openraft's checks of its own state. The profile `test` turns these off for the simulation's sake.
    local BUILT=$RUN/built-with-validation
    build_tests --quiet --profile dev -p raft --tests && pool "$cores" < <(as_programs <"$BUILT")
  fi
}

start_untimed_tests() {
  if runs crates validation && [ ! -e "$RUN/untimed.log" ]; then in_background untimed untimed_tests; fi
}

finish_untimed_tests() {
  start_untimed_tests
  [ -v 'background_jobs[untimed]' ] || return 0
  step "The simulation, the examples in doc comments, and openraft's own checks"
  wait_for untimed
}

install_tools() {
  install_core_tools
  if runs extended; then install_extended_tools; fi
}

build_packages() {
  local kinds=(archive static) shells=
  ! has dh || kinds+=(deb)
  ! is_installed python || kinds+=(wheel)
  ! is_installed shells || shells=$TOOLS/shells
  local -x GZIP_LEVEL=1 DPKG_DEB_COMPRESSOR_LEVEL=0 # the usual levels would take two minutes
  PROFILE=test SHELLS=$shells deploy/package.sh "${kinds[@]}" || fail "deploy/package.sh"
  deploy/release.sh assemble || fail "deploy/release.sh"
}

# in_parts: passes on those jobs of standard input that belong to the parts that run.
in_parts() {
  if ! runs extended; then grep -E "$CORE_TESTS"; elif ! runs core; then grep -vE "$CORE_TESTS"; else cat; fi
}

# jobs_of PROGRAM...: lists the tests of these programs in tests/.
jobs_of() {
  local program
  for program; do grep "^tests/$program"$'\t' "$BUILT"; done | as_tests | in_parts
}

# The tests that count times and sleeps, so that nothing else may run beside them.
ALONE=$'^tests/(starts|costs)\t|::alone_'

system_tests() {
  local programs=(crashes clients) pooled
  if runs extended; then
    mapfile -t programs < <(sed -n '/^\[\[test]]$/ { n; s/^name = "\(.*\)"$/\1/p }' tests/Cargo.toml)
  fi
  mapfile -t pooled < <(printf '%s\n' "${programs[@]}" | grep -vx crashes)

  step "The broker, and the test programs in tests/"
  cargo build --locked --profile test --features as-in-tests -p tidelog || { fail "the build of the broker"; return; }
  wait_for install
  build_tests --workspace "${programs[@]/#/--test=}" || return
  start_untimed_tests
  if runs extended; then build_packages; fi
  # Most of these tests wait for the processes that they start, so more run than there are cores.
  step "Crashes under load"
  pool $((2 * cores)) < <(jobs_of crashes)
  step "Real clients and processes"
  pool $((2 * cores)) < <(jobs_of "${pooled[@]}" | grep -vE "$ALONE")
  finish_untimed_tests
  if runs extended; then
    step "Startup, the cost of a request, and other tests that run alone"
    pool 1 < <(jobs_of "${pooled[@]}" | grep -E "$ALONE")
  fi
}

cargo fetch --locked --quiet || exit 1
if runs core extended; then in_background install install_tools; fi
if runs crates; then crate_tests; fi
if runs core extended; then system_tests; fi
finish_untimed_tests
if runs fuzz; then
  step "Fuzzing"
  count_tests "fuzzing" tests/fuzz/run.sh "${names[@]}"
fi
summary

#!/usr/bin/env bash
# Feeds each target generated input, guided by coverage. It needs only stable Rust and a C++ compiler.
#
#   run.sh [TARGET...]            a fixed number of inputs, the same on every machine
#   run.sh SECONDS [TARGET...]    for this long; 0 only builds
#
# An input that makes a target fail is kept in crashes/. With GROW=1, inputs that reach new code are added to corpus/.
# SEED=0 generates other inputs in each run.
set -euo pipefail
cd "$(dirname "$0")"

# The fixed number of inputs for each target: about 20 seconds of one core.
declare -A RUNS=([requests]=200000 [batches]=200000 [segments]=10000 [journals]=25000 [manifests]=60000 [group_records]=60000
  [logins]=5000 [amqp_frames]=30000 [sqs_requests]=10000 [redis_requests]=10000)

seconds=
if [[ ${1:-} =~ ^[0-9]+$ ]]; then seconds=$1; shift; fi
[ $# != 0 ] || set -- "${!RUNS[@]}"
for target; do
  [ -n "${RUNS[$target]:-}" ] || { echo "run.sh: no fuzz target '$target'; there are: ${!RUNS[*]}" >&2; exit 2; }
done

# With an explicit --target, build scripts and macros are compiled without coverage counters.
host=$(rustc -vV | sed -n 's/^host: //p')
RUSTFLAGS="--cfg fuzzing -Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4
  -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table
  -Cllvm-args=-sanitizer-coverage-trace-compares" cargo build --locked --quiet --features libfuzzer --profile fuzz --target "$host"
[ "$seconds" != 0 ] || exit 0
program=$(cargo metadata --locked --no-deps --format-version 1 | sed 's/.*"target_directory":"\([^"]*\)".*/\1/')/$host/fuzz/tidelog-fuzz

# fuzz TARGET LIMIT: prints the result in the format of `cargo test`.
fuzz() {
  local target=$1 grown status=0
  grown=$(mktemp -d)
  mkdir -p "corpus/$target" crashes
  FUZZ_TARGET=$target "$program" "$grown" "corpus/$target" "$2" -timeout=10 -seed="${SEED:-1}" -rss_limit_mb=1024 -max_len=65536 \
    -artifact_prefix="crashes/$target-" -print_final_stats=1 >"$grown.log" 2>&1 || status=1
  [ $status = 0 ] || tail -40 "$grown.log"
  local verdict=(ok FAILED)
  echo "test $target ... ${verdict[$status]}"
  echo "test result: ${verdict[$status]}. $((1 - status)) passed; $status failed;" \
    "$(sed -n 's/^stat::number_of_executed_units: *//p' "$grown.log") inputs in $SECONDS s," \
    "$(sed -n 's/^stat::new_units_added: *//p' "$grown.log") reached new code"
  [ "${GROW:-}" != 1 ] || FUZZ_TARGET=$target "$program" -merge=1 "corpus/$target" "$grown" >"$grown.log" 2>&1
  rm -rf "$grown" "$grown.log"
  return $status
}

export -f fuzz
export program
for target; do
  if [ -n "$seconds" ]; then echo "$target -max_total_time=$seconds"; else echo "$target -runs=${RUNS[$target]}"; fi
done | xargs --max-procs="$(nproc)" --max-args=2 bash -c 'fuzz "$@"' fuzz

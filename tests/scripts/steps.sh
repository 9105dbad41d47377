# The steps of ./test.sh: their durations, background jobs, results, and the summary.

# The files of this run. Background jobs and the pool's processes append to them.
RUN=$(mktemp -d)
export RUN
touch "$RUN"/{durations,passed,failed,not-run,complete}

declare -A background_jobs=()
step_name=
step_start=0

finish_run() {
  local job
  for job in "${background_jobs[@]}"; do kill -- "-$job" 2>/dev/null; done
  pkill --parent $$ 2>/dev/null
  rm -rf "$RUN"
}
trap finish_run EXIT
trap 'exit 130' INT

has() { command -v "$1" >/dev/null; }
minutes() { printf '%3d:%02d' $(($1 / 60)) $(($1 % 60)); }

# step [NAME]: ends the current step, and starts the next one.
step() {
  [ -z "$step_name" ] || echo "$(minutes $((SECONDS - step_start)))  $step_name" >>"$RUN/durations"
  step_name=${1:-} step_start=$SECONDS
  [ -z "$step_name" ] || printf '\n== %s  %s\n' "$(minutes $SECONDS)" "$step_name"
}

# in_background NAME COMMAND...: starts a job in a process group of its own, which ends with this script.
in_background() {
  touch "$RUN/$1.log"
  set -m
  "${@:2}" </dev/null >>"$RUN/$1.log" 2>&1 &
  set +m
  background_jobs[$1]=$!
}

# wait_for NAME: prints the output of a background job until the job ends.
wait_for() {
  tail --lines=+1 --follow --pid="${background_jobs[$1]}" "$RUN/$1.log"
  wait "${background_jobs[$1]}"
  # A job records its own failures, unless a signal ends it.
  [ $? -lt 128 ] || fail "the background job '$1' was killed"
  unset "background_jobs[$1]"
}

# keep_sudo: asks for the password now, and renews it until this script ends.
keep_sudo() {
  has sudo && sudo --validate || { echo "test.sh: --sudo needs a working sudo" >&2; return 1; }
  renew_sudo() { while sleep 60; do sudo --non-interactive --validate; done; }
  in_background sudo renew_sudo
}

# passed COUNT; fail WHAT; not_run REQUIREMENT TEST: record results.
passed() { record passed "$1"; }
fail() { record failed "$1"; }
not_run() { record not-run "$1"$'	'"$2"; }

# On a full disk a result can't be written, but a file can still be removed.
record() { echo "$2" >>"$RUN/$1" || rm -f "$RUN/complete"; }

# Prints the durations and all tests that did not pass. Returns the exit code of ./test.sh.
summary() {
  step
  printf '\n== Durations\n%s\n%s  in total\n' "$(cat "$RUN/durations")" "$(minutes $SECONDS)"

  local requirement test command
  while IFS=$'\t' read -r requirement test; do
    printf '%s\t%s\n' "$(how_to_get "$requirement")" "$test"
  done <"$RUN/not-run" | sort >"$RUN/advice"
  while read -r command; do
    printf '\n== Not run. To enable them: %s\n' "$command"
    COMMAND=$command awk -F'\t' '$1 == ENVIRON["COMMAND"] { print "  " $2 }' "$RUN/advice"
  done < <(cut -f1 "$RUN/advice" | uniq)

  local passed failed skipped
  passed=$(awk '{ sum += $1 } END { print sum + 0 }' "$RUN/passed")
  failed=$(wc -l <"$RUN/failed")
  skipped=$(wc -l <"$RUN/not-run")
  [ "$failed" = 0 ] || { printf '\n== Failed. The output of each is above.\n'; sed 's/^/  /' "$RUN/failed"; }
  if [ ! -e "$RUN/complete" ]; then
    printf '\nSome results could not be recorded. Free some space in %s, or set TMPDIR.\n' "${RUN%/*}"
    failed=$((failed + 1))
  fi
  if [ "${CI:-}" = true ] && [ "$skipped" != 0 ]; then
    printf '\nWith CI=true, a test that did not run is a failure.\n'
    failed=$((failed + skipped)) skipped=0
  fi
  [ $((passed + failed + skipped)) != 0 ] || printf '\nNo test has such a name.\n'
  printf '\n%d passed, %d failed, %d skipped\n' "$passed" "$failed" "$skipped"
  [ "$failed" = 0 ] && [ "$passed" != 0 ]
}

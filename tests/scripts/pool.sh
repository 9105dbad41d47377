# Builds test programs, and runs them in a pool of processes. `cargo test` would run one program after the other.
#
# A program is a line with tabs: PACKAGE/TARGET, its directory, its executable. A job is such a line with arguments after it.
# Only tests with one of the `names` of ./test.sh run.

BUILT=$RUN/built
# The time after which a job fails, so that a test that hangs does not hold up the run. The slowest ones take five minutes.
export JOB_TIMEOUT=15m

# build_tests CARGO_ARGUMENT...: builds test programs, and lists them in $BUILT.
build_tests() {
  local program='.*"manifest_path":"\(.*/\([^/]*\)\)/Cargo.toml".*"name":"\([^"]*\)".*"test":true},.*"executable":"\([^"]*\)".*'
  cargo test --locked --no-run --message-format=json-render-diagnostics "$@" |
    sed -n "/\"profile\":{[^}]*\"test\":true}/ s|$program|\2/\3\t\1\t\4|p" | sort >"$BUILT"
  [ "${PIPESTATUS[0]}" = 0 ] && [ -s "$BUILT" ] || { fail "the build of the tests: cargo test $*"; return 1; }
}

# as_programs ARGUMENT...: turns each program on standard input into one job.
as_programs() {
  local program IFS=$'\t' arguments=("$@" "${names[@]}")
  while read -r program; do echo "$program${arguments[*]:+$'\t'}${arguments[*]}"; done
}

# as_tests: turns each test of the programs on standard input into a job.
as_tests() {
  local label directory executable tests test
  while IFS=$'\t' read -r label directory executable; do
    tests=$("$executable" --list --format terse "${names[@]}") || fail "$label: can't list its tests"
    for test in $(sed -n 's/: test$//p' <<<"$tests"); do
      printf '%s\t%s\t%s\t--exact\t%s\n' "$label" "$directory" "$executable" "$test"
    done
  done
}

# pool WIDTH: runs the jobs on standard input, WIDTH at a time.
pool() {
  xargs --no-run-if-empty --delimiter='\n' --max-args=1 --max-procs="$1" bash -c 'run_job "$1"' job ||
    fail "the pool of tests ended early"
}

# run_job JOB: runs a job. A test that lacks a privilege gets a second run with it, if there is a way.
run_job() {
  local job label output=$RUN/output-$$ status requirement
  IFS=$'\t' read -ra job <<<"$1"
  label=${job[0]}
  cd "${job[1]}" || return
  attempt() {
    "$@" timeout --foreground --verbose "$JOB_TIMEOUT" "${job[@]:2}" </dev/null >"$output" 2>&1
    status=$? requirement=
    # The output of a whole program is never excused: other tests in it may have failed.
    [ $status = 0 ] || [ "${job[3]:-}" != --exact ] ||
      requirement=$(sed -n 's/^missing requirement: //p' "$output" | head -1)
  }
  [ "${job[3]:-}" != --exact ] || label+=" ${job[4]}"
  attempt
  if [ "$requirement" = namespaces ] && unshare -Urmn true 2>/dev/null; then attempt in_user_namespace; fi
  if [[ $requirement =~ ^(namespaces|root|ptrace)$ ]] && $USE_SUDO; then
    attempt sudo --non-interactive --preserve-env env "PATH=$PATH"
  fi
  if [ -n "$requirement" ]; then
    not_run "$requirement" "$label"
    echo "not run        $label (needs $requirement)"
  else
    # A single test that is ignored, or that ends its process early, has not passed.
    [ "${job[3]:-}" != --exact ] || grep -q '^test result: ok. 1 passed' "$output" || status=1
    report "$label" $status "$output" $SECONDS
  fi
  rm -f "$output"
}

# in_user_namespace COMMAND...: runs a command as root of a user namespace, with its own mounts and, if there is `ip`, network.
in_user_namespace() {
  if has ip; then unshare -Urmn sh -c 'ip link set lo up && exec "$@"' sh "$@"; else unshare -Urm "$@"; fi
}

# count_tests LABEL COMMAND...: runs a command that prints results in the format of `cargo test`, and records them.
count_tests() {
  local start=$SECONDS
  "${@:2}" </dev/null >"$RUN/output" 2>&1
  report "$1" $? "$RUN/output" $((SECONDS - start))
}

# report LABEL STATUS OUTPUT SECONDS: records the results in a test's output, and prints one line, or all after a failure.
report() {
  local count failures seconds
  count=$(awk '/^test result:/ { sum += $4 } END { print sum + 0 }' "$3")
  seconds=$(printf '%4d s' "$4")
  passed "$count"
  if [ "$2" = 0 ]; then
    case $count in
      0) ;;
      1) echo "ok     $seconds  $1" ;;
      *) echo "ok     $seconds  $1 ($count tests)" ;;
    esac
    return
  fi
  printf 'FAILED %s  %s\n%s\n' "$seconds" "$1" "$(sed -E '/^test .* \.\.\. ok$/d; s/^/    /' "$3")"
  failures=$(sed -n 's/^test \(.*\) \.\.\. FAILED$/\1/p' "$3" | uniq)
  if [ -z "$failures" ] || [[ $1 = *" $failures" ]]; then
    fail "$1"
  else
    while read -r test; do fail "$1 $test"; done <<<"$failures"
  fi
}

export -f run_job in_user_namespace report record passed fail not_run has

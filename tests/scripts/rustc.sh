#!/usr/bin/env bash
# Cargo's RUSTC_WRAPPER: compiles test programs without optimization, which would take longer than most of them run. Their
# dependencies keep the levels of the profile `test`, and so does the simulation. A profile can't tell a crate from its tests.
if [[ " $* " = *" --test "* && $CARGO_CRATE_NAME != testkit ]]; then exec "$@" -Copt-level=0; fi
exec "$@"

#!/usr/bin/env bash
# The cargo of maturin, which builds the wheel. With the profile `test`, its `cargo rustc` would build the binary's unit tests.
[ "$1" != rustc ] || set -- build "${@:2}"
exec cargo "$@"

#!/usr/bin/env bash
# Builds what Tidelog is installed from, into target/packages: an archive with its installer, a Debian package and a Python wheel.
#
#   deploy/package.sh              all, from the optimized build
#   deploy/package.sh deb          one of them: archive, deb, wheel
#   MACHINE=aarch64 deploy/package.sh archive wheel    for another processor, after `rustup target add aarch64-unknown-linux-gnu`
#   PROFILE=release deploy/package.sh                  from the quick build, to try the packages; or PROFILE=test
#
# The optimized build runs on every Linux with glibc 2.28 (2018) or later. All take Python 3 with venv, the Debian package also
# debhelper (apt-get install debhelper).
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${PROFILE:-dist}
machine=${MACHINE:-$(uname -m)}
kinds=("${@:-deb}")
[ $# != 0 ] || kinds=(archive deb wheel)

target=$(cargo metadata --locked --no-deps --format-version 1 | sed 's/.*"target_directory":"\([^"]*\)".*/\1/')
version=$(sed -n '/^\[workspace.package]/,/^$/s/^version = "\(.*\)"/\1/p' Cargo.toml)
packages=$target/packages
mkdir -p "$packages"

tools=$target/packaging
# install_tool PROGRAM REQUIREMENT...: installs Python packages, unless their program is there.
install_tool() {
  [ -x "$tools/bin/$1" ] || { python3 -m venv "$tools" && "$tools/bin/pip" install -q "${@:2}"; }
}

if [ "$profile" = dist ]; then
  # Zig has the C libraries of all years, and compiles C for all processors.
  install_tool cargo-zigbuild 'cargo-zigbuild>=0.24,<1' 'ziglang>=0.15,<1'
  triple=$machine-unknown-linux-gnu
  PATH=$tools/bin:$PATH cargo zigbuild --locked --profile dist -p tidelog --target "$triple.2.28"
  binary=$target/$triple/dist/tidelog
  wheel_for=(--strip --zig --target "$triple" --compatibility manylinux_2_28)
elif [ "$profile" = test ]; then
  cargo build --locked --profile test --features as-in-tests -p tidelog
  binary=$target/debug/tidelog
  wheel_for=(--features as-in-tests)
  export CARGO=$PWD/tests/scripts/cargo.sh
else
  cargo build --locked --profile "$profile" -p tidelog
  binary=$target/$profile/tidelog
  wheel_for=()
fi

# pages DIRECTORY ZSH: adds manual pages and completions, if this machine can run the binary.
pages() {
  [ "$machine" = "$(uname -m)" ] || return 0
  mkdir -p "$1"/{man/man1,bash-completion/completions,zsh/"$2",fish/vendor_completions.d}
  "$binary" man --dir "$1/man/man1"
  "$binary" completions bash >"$1/bash-completion/completions/tidelog"
  "$binary" completions zsh >"$1/zsh/$2/_tidelog"
  "$binary" completions fish >"$1/fish/vendor_completions.d/tidelog.fish"
}

archive() {
  local tree=$target/archive
  rm -rf "$tree" "$packages"/tidelog-*-linux-"$machine".tar.gz
  mkdir -p "$tree"/{bin,share/doc/tidelog}
  install "$binary" "$tree/bin/tidelog"
  cp LICENSE CHANGELOG.md deploy/tidelog.service deploy/tidelog.toml "$tree/share/doc/tidelog/"
  pages "$tree/share" site-functions
  tar -C "$tree" --owner=0 --group=0 -czf "$packages/tidelog-$version-linux-$machine.tar.gz" bin share
  cp deploy/install.sh "$packages/"
  (cd "$packages" && sha256sum tidelog-*.tar.gz >SHA256SUMS)
}

deb() {
  command -v dh >/dev/null || { echo "package.sh: dh is missing: apt-get install debhelper" >&2; exit 1; }
  local tree=$target/deb/tidelog
  rm -rf "$target/deb"
  mkdir -p "$tree"/{usr/bin,etc/tidelog}
  cp -r deploy/debian "$tree/debian"
  cp deploy/tidelog.service "$tree/debian/tidelog.service"
  cp LICENSE "$tree/debian/copyright"
  cp deploy/tidelog.toml "$tree/etc/tidelog/tidelog.toml"
  cp "$binary" "$tree/usr/bin/tidelog"
  pages "$tree/usr/share" vendor-completions
  # Debian's tools read the version from a changelog; CHANGELOG.md has what changed.
  printf 'tidelog (%s) stable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' "$version" \
    "$(sed -n 's/^Maintainer: //p' deploy/debian/control)" "$(date -R)" >"$tree/debian/changelog"
  (cd "$tree" && dpkg-buildpackage --build=binary --no-sign >../build.log 2>&1) || { tail -30 "$target/deb/build.log" >&2; exit 1; }
  rm -f "$packages"/*.deb
  mv "$target"/deb/tidelog_*.deb "$packages/"
}

wheel() {
  install_tool maturin 'maturin>=1.16,<2'
  rm -f "$packages"/*_"$machine".whl
  PATH=$tools/bin:$PATH maturin build --quiet --locked --profile "$profile" --bindings bin "${wheel_for[@]}" \
    --manifest-path crates/tidelog/Cargo.toml --out "$packages"
}

for kind in "${kinds[@]}"; do
  case $kind in
    archive | deb | wheel) $kind ;;
    *) echo "package.sh: no package '$kind': archive, deb or wheel" >&2; exit 2 ;;
  esac
done
ls -sh1 "$packages"

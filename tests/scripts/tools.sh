# Installs what the tests need into target/tools. Nothing here needs root, changes the system, or starts a service.
#
# A program on the PATH is used as it is. Otherwise it comes from the distribution's packages, which are unpacked but not
# installed (Debian and Ubuntu), or from conda-forge (if there is micromamba). Libraries come from their languages' registries.
# The tests find a program on the PATH, and a tool by its directory (`crates/testkit/src/process/require.rs`).

TOOLS=$PWD/target/tools
# Distributions keep some programs off an ordinary user's PATH.
PATH=$TOOLS/bin:$PATH:/usr/sbin:/sbin$(printf ':%s' /usr/lib/postgresql/*/bin)

install_core_tools() {
  export GOTOOLCHAIN=auto # Go downloads the version that go.mod specifies
  unset JAVA_HOME         # Maven must use the JDK on the PATH, as the tests do
  # The tools contain their own path, so they can't move with the repository.
  [ "$(cat "$TOOLS/path" 2>/dev/null || echo "$TOOLS")" = "$TOOLS" ] || rm -rf "$TOOLS"
  rm -rf "$TOOLS/missing"
  mkdir -p "$TOOLS"/{bin,logs,missing}
  echo "$TOOLS" >"$TOOLS/path"
  install_node_libraries kafkajs
  install_java_libraries
}

# The tools of ./test.sh --extended. Call install_core_tools first.
install_extended_tools() {
  install_programs
  install_node_libraries platformatic confluent_javascript console schemas amqplib aws_sdk ioredis testing
  if provide go go go; then install go build_go tests/clients/go; else needs go go; fi
  if provide python python=3.15 python3; then
    install python install_python tests/clients/python/requirements.txt
  else
    needs python python
  fi
  if has apt-get; then install shells install_shells deploy/image/root.sh; else needs debian shells; fi
  install_from_conda minio minio-server=2025.01.20
  install_from_conda rabbitmq rabbitmq-server=4.2
  install_from_conda redis redis-server=8.8
  install_from_conda actionlint actionlint=1.7
  install_from_conda kubernetes kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd=3.4
}

# how_to_get REQUIREMENT: prints the command that provides it.
how_to_get() {
  local requirement=$1 packages
  [ ! -e "$TOOLS/missing/$1" ] || requirement=$(cat "$TOOLS/missing/$1")
  case $requirement in
    root | namespaces | ptrace)
      if [ "$(id -u)" = 0 ] || $USE_SUDO; then
        echo "run outside a container, or in one that was started with --privileged"
      else
        echo "./test.sh --sudo --clients"
      fi
      return ;;
    failed) echo "fix the error in target/tools/logs/$1.log, then ./test.sh --clients"; return ;;
    micromamba) echo "put micromamba on the PATH (it installs Kubernetes, Helm, MinIO, RabbitMQ, Redis and actionlint from conda-forge)"; return ;;
    go) echo "put Go 1.27 or later on the PATH, or micromamba, which installs it"; return ;;
    node) echo "put Node.js 26 or later and npm on the PATH, or micromamba, which installs them"; return ;;
    debian) echo "run the tests on Debian or Ubuntu, whose static shells go into the container image"; return ;;
    compilers) packages="g++ make" ;;
    jdk) packages="default-jdk-headless maven" ;;
    python) packages="python3 python3-venv" ;;
    dh | systemd-nspawn) packages="debhelper systemd-container" ;;
    initdb | postgres | psql) packages=postgresql ;;
    promtool) packages=prometheus ;;
    ip) packages=iproute2 ;;
    script | unshare | nsenter | setpriv) packages="util-linux bsdutils" ;;
    *) packages=$requirement ;;
  esac
  if has apt-get; then echo "sudo apt-get install $packages"; else echo "install your distribution's $packages"; fi
}

is_installed() { [ -e "$TOOLS/$1/.installed" ]; }

# needs REQUIREMENT TOOL...: records why tools are not installed.
needs() {
  local tool
  for tool in "${@:2}"; do
    rm -f "$TOOLS/$tool/.installed"
    echo "$1" >"$TOOLS/missing/$tool"
  done
}

# install TOOL FUNCTION SOURCE...: calls FUNCTION with the tool's empty directory, unless the sources are as they were last time.
# The toolchain is there by now, so an error is a failure: it may be one in a test's own program.
install() {
  local directory=$TOOLS/$1 log=$TOOLS/logs/$1.log checksum
  checksum=$(find "$PWD/${3}" "${@:4}" -type f -print0 | sort -z | xargs -0 cksum | cksum)
  [ "$(cat "$directory/.installed" 2>/dev/null)" != "$checksum" ] || return 0
  echo "Installing $1"
  rm -rf "$directory"
  mkdir -p "$directory"
  if "$2" "$directory" >"$log" 2>&1; then
    echo "$checksum" >"$directory/.installed"
  else
    tail -30 "$log"
    needs failed "$1"
    fail "the installation of $1"
  fi
}

# try NAME COMMAND...: runs an installation whose error only means that a source does not have something.
try() {
  echo "Looking for $1"
  "${@:2}" >"$TOOLS/logs/$1.log" 2>&1 || { echo "Could not install $1: see target/tools/logs/$1.log"; return 1; }
}

# expose EXECUTABLE [VARIABLE=VALUE...]: puts a program on the PATH, with these variables.
expose() {
  local script=$TOOLS/bin/${1##*/}
  printf '#!/usr/bin/env bash\n%s exec %q "$@"\n' "$(for pair in "${@:2}"; do printf '%s=%q ' "${pair%%=*}" "${pair#*=}"; done)" "$1" >"$script"
  chmod +x "$script"
  hash -r
}

# Toolchains

# works TOOLCHAIN: succeeds if the toolchain is on the PATH, and new enough.
works() {
  case $1 in
    node) has npm && node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' ;;
    jdk) has mvn && javac --release 25 --version ;;
    go) go list -C tests/clients/go -m ;;
    python) python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))' ;;
  esac >/dev/null 2>&1
}

# provide TOOLCHAIN CONDA_PACKAGES PROGRAM...: succeeds if the toolchain works, if need be after installing it.
provide() { works "$1" || { has micromamba && try "$1-from-conda" from_conda "$@" && works "$1"; }; }

# from_conda NAME PACKAGES PROGRAM...
from_conda() {
  local program
  conda_environment "$TOOLS/conda/$1" $2 || return
  for program in "${@:3}"; do
    [ -x "$TOOLS/conda/$1/bin/$program" ] && expose "$TOOLS/conda/$1/bin/$program" || return
  done
}

conda_environment() {
  rm -rf "$1"
  MAMBA_ROOT_PREFIX=$TOOLS/conda/root micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "${@:2}"
}

# Programs

install_programs() {
  local browser
  for browser in chromium-browser google-chrome; do
    if ! has chromium && has $browser; then ln -s "$(command -v $browser)" "$TOOLS/bin/chromium"; fi
  done
  install_program strace strace usr/bin/strace
  install_program iproute2 "" bin/ip
  install_program kcat "" usr/bin/kcat
  install_program nginx nginx usr/sbin/nginx
  install_program prometheus "" usr/bin/{prometheus,promtool}
  install_program postgresql postgresql usr/lib/postgresql/*/bin/{initdb,postgres,psql}
  # Ubuntu's package only installs a snap.
  grep -qs '^ID=ubuntu' /etc/os-release || install_program chromium "" usr/lib/chromium/chromium
}

# install_program DEBIAN_PACKAGE CONDA_PACKAGE PATH_IN_DEBIAN...: provides programs, unless the first one is on the PATH.
install_program() {
  local programs=("${@:3}")
  programs=("${programs[@]##*/}")
  ! has "${programs[0]}" || return 0
  if has apt-get && try "$1-from-debian" from_debian "$1" "${@:3}"; then return; fi
  if [ -n "$2" ] && has micromamba; then try "$2-from-conda" from_conda "$2" "$2" "${programs[@]}"; fi
}

DEBIAN=$TOOLS/debian

# from_debian PACKAGE PATH...: unpacks a package, and exposes these programs of it.
from_debian() {
  local path executable libraries
  unpack "$1" || return
  libraries=$(printf '%s:' "$DEBIAN"/root/{,usr/}lib/*-linux-gnu{,/pulseaudio})
  # A machine without a desktop has no fonts, and Chromium needs one.
  echo "<fontconfig><dir>$DEBIAN/root/usr/share/fonts</dir><dir>/usr/share/fonts</dir>" \
    "<cachedir>$DEBIAN/fonts</cachedir></fontconfig>" >"$DEBIAN/fonts.conf"
  for path in "${@:2}"; do
    executable=$(printf '%s\n' "$DEBIAN"/root/{,usr/}$path | while read -r file; do [ ! -x "$file" ] || echo "$file"; done | tail -1)
    [ -n "$executable" ] && ! LD_LIBRARY_PATH=${libraries%:} ldd "$executable" | grep 'not found' || return
    expose "$executable" LD_LIBRARY_PATH="${libraries%:}" FONTCONFIG_FILE="$DEBIAN/fonts.conf"
  done
}

# unpack APT_ARGUMENT...: downloads packages with the dependencies that this machine lacks, and unpacks them into $DEBIAN/root.
# apt gets package lists of its own and runs none of the system's hooks. No package's scripts run.
unpack() {
  local apt=(apt-get --quiet --yes --config-file "$DEBIAN/apt.conf") package
  if [ ! -e "$RUN/apt-is-updated" ]; then
    mkdir -p "$DEBIAN"/{lists/partial,cache/archives/partial,root}
    printf '%s;\n' "Dir::State::Lists \"$DEBIAN/lists\"" "Dir::Cache \"$DEBIAN/cache\"" 'Debug::NoLocking "true"' \
      '#clear APT::Update::'{Pre-Invoke,Post-Invoke,Post-Invoke-Success} >"$DEBIAN/apt.conf"
    "${apt[@]}" update && touch "$RUN/apt-is-updated" || return
  fi
  "${apt[@]}" install --download-only --no-install-recommends "$@" || return
  for package in "$DEBIAN"/cache/archives/*.deb; do dpkg --extract "$package" "$DEBIAN/root" && rm "$package" || return; done
}

install_shells() {
  unpack --reinstall busybox-static bash-static && find "$DEBIAN"/root/{,usr/}bin/{busybox,bash-static} -exec cp {} "$1" \; 2>/dev/null
  [ -e "$1/busybox" ] && [ -e "$1/bash-static" ]
}

# install_from_conda TOOL PACKAGE...
install_from_conda() {
  local stamp=$TOOLS/$1/.installed
  if [ "$(cat "$stamp" 2>/dev/null)" = "${*:2}" ]; then
    return
  elif ! has micromamba; then
    needs micromamba "$1"
  elif try "$1" conda_environment "$TOOLS/$1" "${@:2}"; then
    echo "${*:2}" >"$stamp"
  else
    needs failed "$1"
  fi
}

# Libraries

# install_node_libraries LIBRARY...
install_node_libraries() {
  local library
  provide node nodejs=26 node npm || { needs node "$@"; return; }
  for library; do
    install "$library" install_npm_packages "tests/clients/$library/package-lock.json"
    # `import` finds packages only in the directories above a script.
    rm -rf "tests/clients/$library/node_modules"
    ln -s "../../../target/tools/$library/node_modules" "tests/clients/$library/node_modules"
  done
}

install_npm_packages() {
  cp "tests/clients/${1##*/}"/package{,-lock}.json "$1"
  # Where @confluentinc/kafka-javascript can't download its binary, it compiles librdkafka, with the headers of zlib and zstd.
  # Without optimization that takes a third of the time.
  if grep -q @confluentinc/kafka-javascript "$1/package.json" && has apt-get; then
    [ -e "$DEBIAN/root/usr/include/zstd.h" ] || unpack --reinstall zlib1g zlib1g-dev libzstd1 libzstd-dev
  fi
  # Node.js usually comes with its own headers. Otherwise node-gyp downloads them, which a registry's proxy can't serve.
  local node
  node=$(node --print 'path.resolve(process.execPath, "../..")')
  [ ! -e "$node/include/node/node.h" ] || local -x npm_config_nodedir=$node
  CPATH=$DEBIAN/root/usr/include LIBRARY_PATH=$(echo "$DEBIAN"/root/usr/lib/*-linux-gnu) \
    CKJS_LINKING=dynamic CFLAGS='-O0 -g0' CXXFLAGS='-O0 -g0' npm ci --prefix "$1"
}

install_java_libraries() {
  provide jdk "openjdk=25 maven" java javac keytool mvn || { needs jdk java kafka; return; }
  install java build_java tests/clients/java
  install kafka download_kafka tests/kafka/pom.xml
}

build_java() { mvn --batch-mode --quiet --file tests/clients/java package; }
download_kafka() { mvn --batch-mode --quiet --file tests/kafka package; }

build_go() {
  CGO_ENABLED=0 go build -C tests/clients/go -buildvcs=false -o "$1/" ./... &&
    CGO_ENABLED=0 go test -C tests/clients/go -c -o "$1/watermill" github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka &&
    build_amqp091_tests "$1"
}

# amqp091-go 1.17 has a race that makes its recovery tests hang now and then. `Channel.call` looks up the Go channel for its
# reply only after it has sent the request. If the server closes the channel before that, the call takes the `open-ok` for which
# the recovery waits. So this moves the lookup before the request.
#
# Its tests fail if a message takes 200 ms, which one slow fsync can exceed. So these deadlines become 30 s.
build_amqp091_tests() {
  local module=github.com/rabbitmq/amqp091-go source=$1/amqp091-source
  go mod download -C tests/clients/go $module &&
    cp -r --no-preserve=mode "$(go list -C tests/clients/go -m -f '{{.Dir}}' $module)" "$source" &&
    sed -i '/^func (ch \*Channel) call(/,/^}/ {
      /^func/a var errors chan *Error; var rpc chan message; if req.wait() { ch.m.Lock(); errors, rpc = ch.errors, ch.rpc; ch.m.Unlock() }
      /errors := ch.errors\|rpc := ch.rpc/d
    }' "$source/channel.go" &&
    sed -i '/case <-time.After(/ { N; /t.Fatalf/ s/After([^)]*)/After(30 * time.Second)/ }' "$source/integration_test.go" &&
    CGO_ENABLED=0 go test -C "$source" -c -o "$1/amqp091" -tags integration .
}

install_python() {
  local requirements=tests/clients/python/requirements.txt
  python3 -m venv "$1" && "$1/bin/pip" install --no-compile -r $requirements || return
  # The last boto3 that speaks the query protocol of SQS.
  "$1/bin/pip" install --no-compile --no-deps --target "$1/query" boto3==1.28.80 botocore==1.31.80 || return
  # Only kombu's source package has its tests.
  "$1/bin/pip" download --no-deps --no-binary kombu --dest "$1" "$(grep ^kombu== $requirements)" &&
    mkdir "$1/kombu" && tar --extract --file "$1"/kombu-*.tar.gz --directory "$1/kombu" --strip-components=1
}

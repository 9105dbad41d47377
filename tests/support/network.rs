//! A network namespace for each test with containers, so that all tests may use the same addresses and ports.

use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::time::Duration;

use testkit::process::{Child, require};

/// The address of the test itself. Containers get the ones after it.
pub const HOST: Ipv4Addr = Ipv4Addr::new(10, 1, 0, 1);

/// The environment variable that the test's program finds inside the network.
const INSIDE: &str = "TEST_IS_IN_ITS_NETWORK";

/// The timeout of a whole test.
const WHOLE_TEST: Duration = Duration::from_secs(600);

/// Runs a test in its own namespaces. `name` is the test's name, with its module: the test's program starts again inside, and runs
/// only this test. All processes end with it, and with this one.
#[track_caller]
pub fn in_own_network(name: &str, test: impl FnOnce()) {
    if std::env::var_os(INSIDE).is_some() {
        build();
        return test();
    }
    require::program("ip");
    require::namespaces();
    let mut command = Command::new(require::program("setpriv"));
    command.args([
        "--pdeathsig",
        "KILL",
        "unshare",
        "--net",
        "--mount",
        "--pid",
        "--mount-proc",
        "--fork",
        "--kill-child",
    ]);
    command.arg(std::env::current_exe().unwrap()).args([name, "--exact", "--nocapture"]);
    // Java remembers an address for half a minute otherwise, and each restarted pod has another one.
    command.env(INSIDE, "yes").env("JAVA_TOOL_OPTIONS", "-Dsun.net.inetaddr.ttl=1");
    let inside = Child::spawn(command.stdin(Stdio::null())).unwrap();
    let ended = inside.finish(WHOLE_TEST).and_then(|ended| ended.success()).unwrap_or_else(|err| panic!("{err}"));
    assert!(ended.stdout.contains("1 passed"), "there is no test {name}:\n{}", ended.stdout);
}

/// Connects all pods to one bridge, and this program, too.
fn build() {
    run("ip link set lo up");
    // Without a fixed MAC address, a bridge takes that of a port. It would change with the pods, and make their ARP caches stale.
    run("ip link add pods address 02:00:00:00:00:01 type bridge");
    run(&format!("ip address add {HOST}/16 dev pods"));
    run("ip link set pods up");
}

/// Gives the namespace of a process an address on the bridge.
pub fn connect(pid: u32, address: Ipv4Addr) {
    run(&format!("ip link add pod{pid} type veth peer name eth0 netns {pid}"));
    run(&format!("ip link set pod{pid} master pods up"));
    let inside = format!("nsenter --target {pid} --net ip");
    run(&format!("{inside} link set lo up"));
    run(&format!("{inside} address add {address}/16 dev eth0"));
    run(&format!("{inside} link set eth0 up"));
}

/// Runs a command without quoted arguments, which must succeed.
#[track_caller]
pub fn run(command: &str) {
    let mut words = command.split(' ');
    let output = Command::new(words.next().unwrap()).args(words).output().unwrap();
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
}

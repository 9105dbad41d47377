//! Separate hosts for brokers, and a network between them that can lose packets.
//!
//! A host is a network namespace. It exists as long as a process waits in it. That process ends together with this one,
//! even if this one is killed, so no namespace is left behind. There is no bridge and no forwarding: each pair of hosts
//! has its own cable, and each host has one to the tests. This needs iproute2, and [`require::namespaces`].

use std::borrow::Borrow;
use std::ffi::OsStr;
use std::net::{IpAddr, Ipv4Addr};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use super::{Child, ProcessError, require};

/// The timeout for one step of building the network.
const LIMIT: Duration = Duration::from_secs(20);

/// The network for benchmarks of networks (RFC 2544). Each host has four of its addresses.
const NETWORK: u32 = 0xC612_0000;
/// The number of hosts for which the network has addresses.
const MAX_HOSTS: u32 = (1 << 17) / 4;

/// A hardware address that no host has. Packets to it are lost, and the sender gets no notice.
const UNUSED_MAC_ADDRESS: &str = "02:00:00:00:00:00";

/// Hosts that can reach each other. Their numbers start at 1, like the brokers' ids.
#[derive(Debug)]
pub struct Network {
    hosts: Vec<Host>,
}

#[derive(Debug)]
struct Host {
    id: usize,
    /// A process that waits for input in the namespace, and so keeps it. It ends when this process ends.
    holder: Child,
    /// The first of the host's four addresses, which is not used.
    base: u32,
}

impl Network {
    /// Creates this number of hosts, with cables between all of them and to the tests.
    ///
    /// # Errors
    /// [`ProcessError::Ended`] of `ip`.
    ///
    /// # Panics
    /// If this machine lacks a program or a privilege; see [`require`].
    pub fn of(hosts: usize) -> Result<Network, ProcessError> {
        require::program("ip");
        require::program("nsenter");
        require::namespaces();
        let hosts: Vec<Host> = (1..=hosts).map(Host::new).collect::<Result<_, _>>()?;
        for (at, host) in hosts.iter().enumerate() {
            hosts[..at].iter().try_for_each(|other| host.connect_to(other))?;
        }
        let network = Network { hosts };
        for (one, other) in network.pairs() {
            network.repair(one, other)?; // sets the first hardware address
        }
        Ok(network)
    }

    /// Loses all packets from one host to another. Neither host gets a notice.
    ///
    /// # Errors
    /// [`ProcessError::Ended`] of `ip`.
    pub fn cut(&self, from: usize, to: usize) -> Result<(), ProcessError> {
        self.send_to(from, to, UNUSED_MAC_ADDRESS)
    }

    /// Delivers packets from one host to another again.
    ///
    /// # Errors
    /// [`ProcessError::Ended`] of `ip`.
    pub fn repair(&self, from: usize, to: usize) -> Result<(), ProcessError> {
        self.send_to(from, to, &mac_address(to, from))
    }

    /// Returns every pair of hosts, in both directions.
    fn pairs(&self) -> impl Iterator<Item = (usize, usize)> + use<> {
        let hosts = 1..=self.hosts.len();
        hosts
            .clone()
            .flat_map(move |one| hosts.clone().filter(move |other| one != *other).map(move |other| (one, other)))
    }

    /// Makes a host send its packets for another one to this hardware address. The entry is permanent: otherwise the
    /// host would soon ask for the right address.
    fn send_to(&self, from: usize, to: usize, mac_address: &str) -> Result<(), ProcessError> {
        let address = self.address(to);
        self.hosts[from - 1].ip(&format!("neighbour replace {address} lladdr {mac_address} dev to{to} nud permanent"))
    }

    /// Returns a host's address.
    pub(super) fn address(&self, host: usize) -> IpAddr {
        IpAddr::V4(self.hosts[host - 1].address())
    }

    /// Returns the command that runs a program on a host.
    pub(super) fn on(&self, host: usize) -> Vec<String> {
        self.hosts[host - 1].enter()
    }
}

impl Host {
    fn new(id: usize) -> Result<Host, ProcessError> {
        static MADE: AtomicU32 = AtomicU32::new(0);
        // Tests run at the same time in this process and in others, so each host needs its own addresses. There is room
        // for 61 hosts before the numbers of the next process begin.
        let number = std::process::id().wrapping_mul(61).wrapping_add(MADE.fetch_add(1, Ordering::Relaxed)) % MAX_HOSTS;
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-c", "echo made; exec cat"]).stdin(Stdio::piped());
        let mut holder = Child::spawn(&mut command)?;
        holder.wait_for_line("make a network namespace", LIMIT, |line| line.contains("made").then_some(()))?;
        let host = Host { id, holder, base: NETWORK + 4 * number };
        let (pid, here, there) = (host.holder.id(), format!("tl{}", host.holder.id()), host.address());
        run(&["ip"], &format!("link add {here} type veth peer name tests netns {pid}"))?;
        run(&["ip"], &format!("address add {}/30 dev {here}", Ipv4Addr::from(host.base + 2)))?;
        run(&["ip"], &format!("link set {here} up"))?;
        host.ip("link set lo up")?;
        host.ip(&format!("address add {there}/30 dev tests"))?;
        host.ip("link set tests up")?;
        Ok(host)
    }

    fn address(&self) -> Ipv4Addr {
        Ipv4Addr::from(self.base + 1)
    }

    fn connect_to(&self, other: &Host) -> Result<(), ProcessError> {
        let ends = [(self, other), (other, self)];
        let [here, there] = ends.map(|(host, peer)| (format!("to{}", peer.id), mac_address(host.id, peer.id)));
        let far = other.holder.id();
        self.ip(&format!(
            "link add {} address {} type veth peer name {} address {} netns {far}",
            here.0, here.1, there.0, there.1
        ))?;
        for (host, peer) in ends {
            host.ip(&format!("link set to{} up", peer.id))?;
            host.ip(&format!("route add {} dev to{} src {}", peer.address(), peer.id, host.address()))?;
        }
        Ok(())
    }

    /// Returns the command that runs a program on this host.
    fn enter(&self) -> Vec<String> {
        let pid = self.holder.id().to_string();
        ["nsenter", "--target", &pid, "--net", "--"].map(str::to_owned).to_vec()
    }

    fn ip(&self, arguments: &str) -> Result<(), ProcessError> {
        let mut program = self.enter();
        program.push("ip".to_owned());
        run(&program, arguments)
    }
}

/// Returns the hardware address of a host's end of the cable to another host.
fn mac_address(host: usize, other: usize) -> String {
    format!("02:00:00:00:{host:02x}:{other:02x}")
}

fn run<S: AsRef<OsStr> + Borrow<str>>(program: &[S], arguments: &str) -> Result<(), ProcessError> {
    let mut command = Command::new(&program[0]);
    command.args(&program[1..]).args(arguments.split(' ')).stdin(Stdio::null());
    let ended = Child::spawn(&mut command)?.finish(LIMIT)?;
    if ended.status.success() {
        return Ok(());
    }
    Err(ProcessError::Ended {
        program: program.join(" "),
        status: ended.status.to_string(),
        what: arguments.to_owned(),
        output: ended.stderr,
    })
}

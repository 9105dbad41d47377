//! Kubernetes without nodes: its database, its API server, its controllers and its scheduler.

use std::fmt::Display;
use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use support::LIMIT;
use tempfile::TempDir;
use testkit::process::{Child, require};

use crate::dns::{self, RESOLVER};
use crate::kubelet::{Kubelet, PODS};
use crate::pod::{list, text};
use support::network::{HOST, run};

/// The port of `kubectl proxy`, which answers without TLS and without a login.
const API: (&str, u16) = ("127.0.0.1", 8001);

const KUBECONFIG: &str = r#"{"apiVersion": "v1", "kind": "Config", "current-context": "test",
    "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
    "clusters": [{"name": "test", "cluster": {"server": "https://10.1.0.1", "insecure-skip-tls-verify": true}}],
    "users": [{"name": "admin", "user": {"token": "admin"}}]}"#;

/// Nothing provisions volumes here, so the scheduler must not wait for claims to be bound.
const SCHEDULER: &str = r#"{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
    "clientConnection": {"kubeconfig": "KUBECONFIG"}, "leaderElection": {"leaderElect": false},
    "profiles": [{"plugins": {"multiPoint": {"disabled": [{"name": "VolumeBinding"}, {"name": "VolumeZone"}]}}}]}"#;

/// A Kubernetes cluster. Its processes end with the test's program.
pub(crate) struct Kubernetes {
    directory: TempDir,
    _processes: Vec<Child>,
}

impl Kubernetes {
    /// Starts the control plane. There are no nodes, so no pod runs.
    pub(crate) fn without_nodes() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().display();
        std::fs::write(directory.path().join("tokens"), "admin,admin,admin,system:masters").unwrap();
        std::fs::write(directory.path().join("config"), KUBECONFIG).unwrap();
        let scheduler = SCHEDULER.replace("KUBECONFIG", &format!("{path}/config"));
        std::fs::write(directory.path().join("scheduler"), scheduler).unwrap();
        require::program("openssl");
        run(&format!("openssl genrsa -out {path}/key 2048"));
        let start = |command: String| {
            let mut words = command.split_whitespace();
            let mut command = Command::new(program(words.next().unwrap()));
            command.env("ETCD_UNSUPPORTED_ARCH", "arm64"); // etcd 3.4 does not start on ARM64 without it
            Child::spawn(command.args(words).env("HOME", directory.path()).stdin(Stdio::null())).unwrap()
        };
        let etcd = start(format!("etcd --data-dir {path}/etcd --unsafe-no-fsync"));
        let api = start(format!(
            "kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address={HOST} --secure-port=443 \
             --cert-dir={path} --token-auth-file={path}/tokens --authorization-mode=RBAC \
             --service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=https://kubernetes.default.svc \
             --service-account-key-file={path}/key --service-account-signing-key-file={path}/key \
             --disable-admission-plugins=TaintNodesByCondition \
             --feature-gates=PodTopologyLabelsAdmission=true,SizeBasedListCostEstimate=false"
        ));
        let proxy = start(format!("kubectl proxy --kubeconfig={path}/config --port={}", API.1));
        let deadline = Instant::now() + LIMIT;
        while request("GET", "/readyz", None).is_err() {
            assert!(Instant::now() < deadline, "{}", api.printed());
            std::thread::sleep(Duration::from_millis(100));
        }
        let scheduler = start(format!("kube-scheduler --config={path}/scheduler --secure-port=0"));
        let controllers = start(format!(
            "kube-controller-manager --kubeconfig={path}/config --secure-port=0 --leader-elect=false \
             --controllers=*,-nodelifecycle --root-ca-file={path}/apiserver.crt \
             --service-account-private-key-file={path}/key"
        ));
        Kubernetes { directory, _processes: vec![etcd, api, proxy, scheduler, controllers] }
    }

    /// Starts the control plane and three nodes, each in its own zone. This program then resolves names as pods do.
    pub(crate) fn start() -> (Self, Kubelet) {
        let kubernetes = Kubernetes::without_nodes();
        let names = Arc::default();
        dns::serve(Arc::clone(&names));
        let resolver = kubernetes.directory.path().join("resolv.conf");
        std::fs::write(&resolver, RESOLVER).unwrap();
        run(&format!("mount --bind {} /etc/resolv.conf", resolver.display()));
        let directory = kubernetes.directory.path().join("nodes");
        (kubernetes, Kubelet::start(&directory, Arc::<Mutex<_>>::clone(&names)))
    }

    /// Runs `kubectl` or `helm` in the folder `deploy`, which must succeed. Returns its output.
    #[track_caller]
    pub(crate) fn run(&self, command: &str) -> String {
        self.try_run(command).unwrap_or_else(|err| panic!("{command}: {err}"))
    }

    /// Does the same, but may fail: see [`execute`].
    pub(crate) fn try_run(&self, command: &str) -> Result<String, String> {
        eprintln!("$ {command}");
        execute(command, self.directory.path())
    }

    /// Waits until all pods of the StatefulSet are ready and up to date, and the names of the service and the pods resolve.
    #[track_caller]
    pub(crate) fn wait_until_ready(&self) {
        self.run(&format!("kubectl rollout status statefulset/tidelog --timeout={}s", LIMIT.as_secs()));
        wait_for("an address of the service", || ("tidelog", 9092).to_socket_addrs());
        // The controller of endpoints may be seconds behind that of the StatefulSet.
        wait_for("the names of the pods", || {
            list(&request("GET", PODS, None)?["items"]).iter().try_for_each(check_name)
        });
    }

    /// Deletes a pod, and waits until its successor is ready.
    #[track_caller]
    pub(crate) fn replace_pod(&self, pod: &str) {
        self.run(&format!("kubectl delete pod {pod} --timeout=60s"));
        self.run(&format!("kubectl wait --for=create pod/{pod} --timeout=60s"));
        self.run(&format!("kubectl wait --for=condition=Ready pod/{pod} --timeout=120s"));
    }

    /// Waits until exactly this many pods exist, including terminating ones.
    #[track_caller]
    pub(crate) fn wait_for_pod_count(&self, count: usize) {
        wait_for(&format!("{count} pods"), || {
            let pods = request("GET", PODS, None)?;
            let names: Vec<&str> = list(&pods["items"]).iter().map(|pod| text(&pod["metadata"]["name"])).collect();
            if names.len() == count { Ok(()) } else { Err(names.join(" ")) }
        });
    }

    /// Writes a file for `-f`, and returns its path.
    pub(crate) fn file(&self, name: &str, content: &str) -> String {
        let path = self.directory.path().join(name);
        std::fs::write(&path, content).unwrap();
        path.display().to_string()
    }
}

/// Fails unless the name of a pod resolves to its address. A pod that is being deleted needs no name.
fn check_name(pod: &Value) -> Result<(), String> {
    let name = format!("{}.tidelog-brokers", text(&pod["metadata"]["name"]));
    let mut addresses = (&*name, 9092).to_socket_addrs().into_iter().flatten();
    let is_current = addresses.any(|address| pod["status"]["podIP"] == address.ip().to_string());
    if is_current || pod["metadata"]["deletionTimestamp"].is_string() { Ok(()) } else { Err(name) }
}

/// Repeats an attempt until it succeeds. Fails with the last error after [`LIMIT`].
#[track_caller]
pub(crate) fn wait_for<T, E: Display>(what: &str, mut attempt: impl FnMut() -> Result<T, E>) -> T {
    let deadline = Instant::now() + LIMIT;
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(err) => assert!(Instant::now() < deadline, "timeout while waiting for {what}: {err}"),
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// Registers a node with this many CPUs, and 4 GiB of memory for each.
pub(crate) fn add_node(name: &str, zone: Option<&str>, cpus: u32) {
    let mut labels = json!({ "kubernetes.io/hostname": name });
    if let Some(zone) = zone {
        labels["topology.kubernetes.io/zone"] = json!(zone);
    }
    let capacity = json!({ "cpu": cpus.to_string(), "memory": format!("{}Gi", 4 * cpus), "pods": "110" });
    let node = json!({ "metadata": { "name": name, "labels": labels }, "status": { "capacity": capacity } });
    request("POST", "/api/v1/nodes", Some(node)).unwrap();
}

/// Runs `kubectl` or `helm` in the folder `deploy`. `home` is for their own files, and may have the address of a cluster.
///
/// # Errors
/// Returns what it printed, if it failed.
pub(crate) fn execute(command: &str, home: &Path) -> Result<String, String> {
    let mut words = command.split_whitespace();
    let mut command = Command::new(program(words.next().unwrap()));
    command.args(words).env("KUBECONFIG", home.join("config")).env("HOME", home);
    let output = command.current_dir(deploy()).output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    if output.status.success() { Ok(out) } else { Err(out + &err) }
}

/// The folder with the chart.
pub(crate) fn deploy() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("deploy")
}

/// Returns the path of one of the programs that `./test.sh` installs.
pub(crate) fn program(name: &str) -> PathBuf {
    require::tool("kubernetes").join("bin").join(name)
}

/// Sends a request to the API server. Returns its response, or null if that is no JSON.
pub(crate) fn request(method: &str, path: &str, body: Option<Value>) -> Result<Value, String> {
    let body = body.map(|body| body.to_string()).unwrap_or_default();
    // Only for changes of a status: a list replaces the old one.
    let content = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    // In HTTP 1.0 the response ends with the connection.
    let request = format!(
        "{method} {path} HTTP/1.0\r\nhost: localhost\r\naccept: application/json\r\ncontent-type: {content}\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut answer = String::new();
    let mut stream = TcpStream::connect(API).map_err(|err| err.to_string())?;
    stream.write_all(request.as_bytes()).map_err(|err| err.to_string())?;
    stream.read_to_string(&mut answer).map_err(|err| err.to_string())?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or("no answer")?;
    match head.split(' ').nth(1) {
        Some(status) if status.starts_with('2') => Ok(serde_json::from_str(body).unwrap_or(json!(null))),
        _ => Err(format!("{method} {path}: {answer}")),
    }
}

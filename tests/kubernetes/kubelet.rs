//! The nodes: they start and stop the pods that Kubernetes wants, and tell it which are ready. Each start has a new address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::{Value, json};
use support::Program;
use testkit::process::{Child, require};

use crate::control_plane::{add_node, request, wait_for};
use crate::dns::Names;
use crate::pod::{self, list, text};
use support::network::HOST;

/// The pause between two looks at the wanted pods and at their health.
const BACKOFF: Duration = Duration::from_millis(100);

/// The pause between two probes of a pod that is not ready. It is shorter than the chart's, to save time.
const UNREADY_BACKOFF: Duration = Duration::from_millis(250);

/// The maximum pause before a stop. The chart asks for more, because the services of a real cluster are slower.
const MAX_PRE_STOP: Duration = Duration::from_millis(500);

pub(crate) const PODS: &str = "/api/v1/namespaces/default/pods";
const ZONES: [&str; 3] = ["zone-a", "zone-b", "zone-c"];

/// The nodes, at which their own thread works.
pub(crate) struct Kubelet(Arc<Mutex<Nodes>>);

/// The state of all nodes.
struct Nodes {
    directory: PathBuf,
    names: Arc<Mutex<Names>>,
    running: BTreeMap<String, Running>,
    /// The pods whose next start finds an empty volume.
    lost: BTreeSet<String>,
    /// The pods that do not start, as if their image could not be pulled.
    held_back: BTreeSet<String>,
    starts: u8,
    is_over: bool,
}

struct Running {
    uid: String,
    address: Ipv4Addr,
    process: Child,
    is_ready: Option<bool>,
    next_probe: Instant,
    /// The time of the last successful probe.
    answered: Option<Instant>,
    /// The time of the signal to stop, once Kubernetes has deleted the pod. `None` after the signal.
    stop_at: Option<Option<Instant>>,
}

impl Kubelet {
    pub(crate) fn start(directory: &Path, names: Arc<Mutex<Names>>) -> Self {
        require::program("curl");
        for zone in ZONES {
            add_node(zone, Some(zone), 4);
        }
        let nodes = Nodes {
            directory: directory.to_owned(),
            names,
            running: BTreeMap::new(),
            lost: BTreeSet::new(),
            held_back: BTreeSet::new(),
            starts: 0,
            is_over: false,
        };
        let nodes = Arc::new(Mutex::new(nodes));
        let kubelet = Kubelet(Arc::clone(&nodes));
        std::thread::spawn(move || {
            let worked = catch_unwind(AssertUnwindSafe(|| {
                while !nodes.lock().unwrap().work() {
                    std::thread::sleep(BACKOFF);
                }
            }));
            if worked.is_err() {
                std::process::exit(1); // otherwise the test would wait for pods that nobody starts
            }
        });
        kubelet
    }

    /// Makes the pod's next start find an empty volume, as on another node with local disks.
    pub(crate) fn lose_volume(&self, pod: &str) {
        self.0.lock().unwrap().lost.insert(pod.to_owned());
    }

    /// Prevents the pod's next start until [`release`](Self::release).
    pub(crate) fn hold_back(&self, pod: &str) {
        self.0.lock().unwrap().held_back.insert(pod.to_owned());
    }

    pub(crate) fn release(&self, pod: &str) {
        self.0.lock().unwrap().held_back.remove(pod);
    }

    /// Waits until a running pod has logged a message. Fails if its process ends first.
    #[track_caller]
    pub(crate) fn wait_for_log(&self, pod: &str, message: &str) {
        let running = || self.0.lock().unwrap().running.get(pod).map(|it| (it.address, it.process.printed()));
        let (address, _) = running().unwrap_or_else(|| panic!("{pod} does not run"));
        let has_logged = wait_for(message, || match running().filter(|(now, _)| *now == address) {
            Some((_, log)) if !log.contains(message) => Err(log),
            found => Ok(found.is_some()),
        });
        assert!(has_logged, "{pod} has ended, and should still run and log: {message}");
    }
}

impl Drop for Kubelet {
    /// Ends the work, and prints the logs of the pods if the test has failed.
    fn drop(&mut self) {
        let Ok(mut nodes) = self.0.lock() else { return };
        nodes.is_over = true;
        if std::thread::panicking() {
            let logs = nodes.running.iter().map(|(name, pod)| format!("== {name}\n{}", pod.process.printed()));
            eprintln!("{}", logs.collect::<String>());
        }
    }
}

impl Nodes {
    /// Does what there is to do now. Returns true after the end of the test.
    fn work(&mut self) -> bool {
        if self.is_over {
            return true;
        }
        let pods = request("GET", PODS, None).unwrap();
        for pod in list(&pods["items"]) {
            let name = text(&pod["metadata"]["name"]);
            let is_deleted = pod["metadata"]["deletionTimestamp"].is_string();
            match self.running.get(name) {
                None if is_deleted => delete(name, text(&pod["metadata"]["uid"])),
                None => self.begin(pod, name),
                Some(_) if is_deleted => self.end(pod, name),
                Some(_) => self.look_after(pod, name),
            }
        }
        *self.names.lock().unwrap() = names();
        false
    }

    fn begin(&mut self, pod: &Value, name: &str) {
        if !pod["spec"]["nodeName"].is_string() || self.held_back.contains(name) {
            return;
        }
        if self.lost.remove(name) {
            std::fs::remove_dir_all(self.directory.join(format!("data-{name}"))).unwrap();
        }
        self.starts += 1;
        let address = Ipv4Addr::new(10, 1, 1, self.starts);
        let process = pod::start(pod, address, &self.directory);
        eprintln!("{name} starts at {address}");
        let uid = text(&pod["metadata"]["uid"]).to_owned();
        let next_probe = Instant::now();
        let running = Running { uid, address, process, is_ready: None, next_probe, answered: None, stop_at: None };
        self.running.insert(name.to_owned(), running);
    }

    fn look_after(&mut self, pod: &Value, name: &str) {
        let running = self.running.get_mut(name).unwrap();
        assert!(running.process.is_running(), "{name} has ended by itself:\n{}", running.process.printed());
        if Instant::now() < running.next_probe {
            return;
        }
        let container = &pod["spec"]["containers"][0];
        let seconds = |setting: &str| container["readinessProbe"][setting].as_u64().unwrap();
        let obstacle = probe(container, "readinessProbe", running.address).err();
        if obstacle.is_none() {
            if running.answered.replace(Instant::now()).is_none() {
                probe(container, "livenessProbe", running.address).unwrap();
            }
            running.next_probe = Instant::now() + Duration::from_secs(seconds("periodSeconds"));
        } else {
            running.next_probe = Instant::now() + UNREADY_BACKOFF;
        }
        let time_limit = Duration::from_secs(seconds("periodSeconds") * seconds("failureThreshold"));
        let is_ready = running.answered.is_some_and(|at| at.elapsed() < time_limit);
        if running.is_ready.replace(is_ready) != Some(is_ready) {
            eprintln!("{name}: {}", obstacle.as_deref().unwrap_or("ready"));
            let status = json!({ "status": {
                "phase": "Running", "hostIP": HOST, "podIP": running.address, "podIPs": [{ "ip": running.address }],
                "conditions": [{ "type": "Ready", "status": if is_ready { "True" } else { "False" } }],
            } });
            request("PATCH", &format!("{PODS}/{name}/status"), Some(status)).unwrap();
        }
    }

    fn end(&mut self, pod: &Value, name: &str) {
        let running = self.running.get_mut(name).unwrap();
        let pre_stop = &pod["spec"]["containers"][0]["lifecycle"]["preStop"]["sleep"]["seconds"];
        let pre_stop = Duration::from_secs(pre_stop.as_u64().unwrap()).min(MAX_PRE_STOP);
        match running.stop_at.get_or_insert(Some(Instant::now() + pre_stop)) {
            Some(at) if Instant::now() >= *at => {
                running.process.signal(Signal::TERM).unwrap();
                running.stop_at = Some(None);
            }
            Some(_) => {}
            None if running.process.is_running() => {}
            None => {
                let Running { uid, process, .. } = self.running.remove(name).unwrap();
                eprintln!("{name} has ended:\n{}", process.printed());
                delete(name, &uid);
            }
        }
    }
}

/// Tells Kubernetes that nothing is left of a pod.
fn delete(name: &str, uid: &str) {
    let options = json!({ "gracePeriodSeconds": 0, "preconditions": { "uid": uid } });
    request("DELETE", &format!("{PODS}/{name}"), Some(options)).unwrap();
}

/// Runs a container's probe. Like a real kubelet, it does not verify certificates. Returns the reason for a failure.
fn probe(container: &Value, kind: &str, address: Ipv4Addr) -> Result<(), String> {
    let get = &container[kind]["httpGet"];
    let port = list(&container["ports"]).iter().find(|port| port["name"] == get["port"]).unwrap();
    let url = format!("{}://{address}:{}{}", text(&get["scheme"]), port["containerPort"], text(&get["path"]));
    let curl = Program::new("curl").args(["--silent", "--show-error", "--fail-with-body", "--insecure"]);
    let curl = curl.args(["--noproxy", "*", "--max-time", &container[kind]["timeoutSeconds"].to_string(), &url]);
    let ended = curl.finish();
    if ended.status.success() { Ok(()) } else { Err(ended.stderr + &ended.stdout) }
}

/// Returns the names of all services, with the addresses that Kubernetes has chosen for them, and those of the pods.
fn names() -> Names {
    let slices = request("GET", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", None).unwrap();
    let mut names = Names::new();
    for slice in list(&slices["items"]) {
        let service =
            format!("{}.default.svc.cluster.local", text(&slice["metadata"]["labels"]["kubernetes.io/service-name"]));
        for endpoint in list(&slice["endpoints"]) {
            let address = text(&endpoint["addresses"][0]).parse().unwrap();
            if let Some(host) = endpoint["hostname"].as_str() {
                names.entry(format!("{host}.{service}")).or_default().push(address);
            }
            if endpoint["conditions"]["ready"] != json!(false) {
                names.entry(service.clone()).or_default().push(address);
            }
        }
    }
    names
}

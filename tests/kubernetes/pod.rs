//! A pod as a process: its environment, its arguments and its volumes, as Kubernetes describes them.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustix::fs::{Gid, Uid, chown};
use serde_json::{Value, json};
use support::LIMIT;
use testkit::process::{Child, binary};

use crate::control_plane::{request, wait_for};
use crate::dns::RESOLVER;
use support::network::{HOST, connect};

/// The user of the container. The files of its volumes belong to it.
const NOBODY: u32 = 65534;

/// Starts the only container of a pod at an address. `directory` has the files of all nodes.
pub(crate) fn start(pod: &Value, address: Ipv4Addr, directory: &Path) -> Child {
    let name = text(&pod["metadata"]["name"]);
    let container = &pod["spec"]["containers"][0];
    let environment = environment(pod, container);
    let root = directory.join(format!("{name}-{address}"));
    for folder in ["usr", "proc", "dev", "etc"] {
        std::fs::create_dir_all(root.join(folder)).unwrap();
    }
    for folder in ["lib", "lib64"] {
        std::os::unix::fs::symlink(format!("usr/{folder}"), root.join(folder)).unwrap();
    }
    std::fs::write(root.join("etc/resolv.conf"), RESOLVER).unwrap();
    std::fs::write(root.join("etc/hosts"), format!("127.0.0.1 localhost\n{address} {name}\n")).unwrap();
    std::fs::write(root.join("tidelog"), "").unwrap();

    let mut command = Command::new("unshare");
    command
        .args(["--net", "--mount", "--uts", "sh"])
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("kubernetes/pod.sh"))
        .args([root.as_os_str(), name.as_ref()]);
    command.args(["/usr", "/usr", "/proc", "/proc", "/dev", "/dev"]).arg(binary()).arg("/tidelog");
    for mount in list(&container["volumeMounts"]) {
        let volume = list(&pod["spec"]["volumes"]).iter().find(|volume| volume["name"] == mount["name"]).unwrap();
        let target = text(&mount["mountPath"]);
        std::fs::create_dir_all(root.join(&target[1..])).unwrap();
        command.arg(files_of(pod, volume, &root, directory)).arg(target);
    }
    command.args(["--", "/tidelog"]);
    command.args(list(&container["args"]).iter().map(|argument| expand(text(argument), &environment)));
    command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").envs(&environment);
    let mut child = Child::spawn(command.stdin(Stdio::piped())).unwrap();
    let waits = |line: &str| line.contains("waiting for a network").then_some(());
    child.wait_for_line("wait for a network", LIMIT, waits).unwrap();
    connect(child.id(), address);
    std::io::Write::write_all(&mut child.stdin().unwrap(), b"\n").unwrap();
    child
}

/// Returns the variables of a container, in which later ones may refer to earlier ones.
fn environment(pod: &Value, container: &Value) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for source in list(&container["envFrom"]) {
        let variables = secret(text(&source["secretRef"]["name"])).into_iter();
        found.extend(variables.map(|(name, value)| (name, String::from_utf8(value).unwrap())));
    }
    for variable in list(&container["env"]) {
        let from = &variable["valueFrom"];
        let value = match (variable["value"].as_str(), from["fieldRef"]["fieldPath"].as_str()) {
            (Some(value), _) => expand(value, &found),
            (None, Some("status.hostIP")) => HOST.to_string(),
            (None, Some(field)) => match field.strip_prefix("metadata.labels['") {
                Some(label) => pod["metadata"]["labels"][label.trim_end_matches("']")].as_str().unwrap_or_default(),
                None => text(&pod["metadata"][field.trim_start_matches("metadata.")]),
            }
            .to_owned(),
            (None, None) => {
                let key = &from["secretKeyRef"];
                String::from_utf8(secret(text(&key["name"])).remove(text(&key["key"])).unwrap()).unwrap()
            }
        };
        found.insert(text(&variable["name"]).to_owned(), value);
    }
    found
}

/// Replaces `$(NAME)` by the value of the variable, and `$$` by `$`.
pub(crate) fn expand(value: &str, environment: &BTreeMap<String, String>) -> String {
    let replace = |part: &str| {
        environment.iter().fold(part.to_owned(), |part, (name, own)| part.replace(&format!("$({name})"), own))
    };
    value.split("$$").map(replace).collect::<Vec<_>>().join("$")
}

/// Returns a folder with the files of a volume.
fn files_of(pod: &Value, volume: &Value, root: &Path, directory: &Path) -> PathBuf {
    if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
        let path = directory.join(claim);
        std::fs::create_dir_all(&path).unwrap();
        chown(&path, Some(Uid::from_raw(NOBODY)), Some(Gid::from_raw(NOBODY))).unwrap();
        return path;
    }
    let files = match volume["secret"]["secretName"].as_str() {
        Some(name) => secret(name),
        None => account(text(&pod["spec"]["serviceAccountName"])),
    };
    let path = root.with_extension(text(&volume["name"]));
    std::fs::create_dir_all(&path).unwrap();
    for (name, content) in files {
        std::fs::write(path.join(name), content).unwrap();
    }
    path
}

pub(crate) fn secret(name: &str) -> BTreeMap<String, Vec<u8>> {
    let secret = request("GET", &format!("/api/v1/namespaces/default/secrets/{name}"), None).unwrap();
    let data = secret["data"].as_object().unwrap().iter();
    data.map(|(key, value)| (key.clone(), STANDARD.decode(text(value)).unwrap())).collect()
}

/// Returns the files by which a pod proves itself to Kubernetes.
fn account(name: &str) -> BTreeMap<String, Vec<u8>> {
    let token = format!("/api/v1/namespaces/default/serviceaccounts/{name}/token");
    let token = request("POST", &token, Some(json!({ "spec": {} }))).unwrap();
    // A controller publishes it some time after the start, so a kubelet retries.
    let path = "/api/v1/namespaces/default/configmaps/kube-root-ca.crt";
    let authority = wait_for("the cluster's CA certificate", || request("GET", path, None));
    let files = [
        ("token", text(&token["status"]["token"])),
        ("ca.crt", text(&authority["data"]["ca.crt"])),
        ("namespace", "default"),
    ];
    files.map(|(name, content)| (name.to_owned(), content.as_bytes().to_vec())).into()
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}"))
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

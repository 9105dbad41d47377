//! The Helm chart on Kubernetes. The control plane is Kubernetes' own, and so are the decisions of the StatefulSet and the
//! scheduler. Only the kubelet is a small one of this test: a pod is a process in a network namespace.
//!
//! Pods need root. All tests need the programs that `./test.sh` installs.
//!
//! | module | job |
//! |---|---|
//! | `manifests` | the chart's values, the placement of pods, and `deploy/kubernetes.yaml` |
//! | `security` | the defaults: TLS, a login, and a secret that upgrades keep; HTTPS and other settings |
//! | `under_load` | restarts, a lost volume and other sizes while clients are at work |
//! | `lost_volumes` | the loss of the first pod's volume, and a restore from S3 |
//! | `admin` | the `tidelog` command line |
//! | `control_plane` | Kubernetes without nodes, and its command line |
//! | `kubelet`, `pod` | nodes: they start, probe and stop pods |
//! | `dns` | the names of services and pods |

mod admin;
mod control_plane;
mod dns;
mod kubelet;
mod lost_volumes;
mod manifests;
mod pod;
mod security;
mod under_load;

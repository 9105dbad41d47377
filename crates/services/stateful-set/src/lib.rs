//! The start and the stop of a broker that is a pod of a Kubernetes StatefulSet.
//!
//! Kubernetes sends the same signal for a restart, a scale-down and an uninstall. With the pod management policy
//! `Parallel`, it also sends it while other pods are down. So the stopping broker reads the StatefulSet, and keeps
//! serving until it can exit without harm.
//!
//! | module | job |
//! |---|---|
//! | `api` | reads the StatefulSet from the Kubernetes API |
//! | `start` | the checks before a pod starts |
//! | `stop` | waits until this pod may exit |
//! | `scale_down` | moves the replicas of a surplus pod to the pods that remain |
//! | `majority` | delays a stop that would cost a Raft group its majority |

mod api;
mod majority;
mod scale_down;
mod start;
mod stop;

pub use start::{other_pods, wait_for_service};
pub use stop::leave_stateful_set;

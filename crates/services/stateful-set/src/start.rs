//! The checks before a pod starts. `kubectl scale` adds pods without rendering the chart again, so the pod's arguments
//! and the Services may describe a smaller StatefulSet.

use config::{BrokerConfig, HostPort};
use node::{Env, OtherBrokers};
use tokio::time::sleep;

use crate::api::Pod;
use crate::stop::{BACKOFF, WaitLog};

/// Waits while the StatefulSet says that this pod has no Service for external clients. The broker would advertise an
/// address that leads nowhere. A start does not wait for an unreachable Kubernetes API.
pub async fn wait_for_service(config: &BrokerConfig, env: &Env) {
    let Some(pod) = Pod::of(config, env) else { return };
    let mut log = WaitLog::default();
    let mut is_missing = false;
    loop {
        if let Ok(set) = pod.stateful_set().await {
            is_missing = set.external_services().is_some_and(|services| pod.ordinal >= services);
        }
        if !is_missing {
            return;
        }
        log.waiting(
            "it has no Service for external clients, because kubectl scale does not create one; run helm upgrade \
             with the new number of replicas",
        );
        sleep(BACKOFF).await;
    }
}

/// Returns a lookup of the cluster ports of the StatefulSet's other pods, or `None` outside a StatefulSet.
pub fn other_pods(config: &BrokerConfig, env: &Env) -> Option<OtherBrokers> {
    let pod = Pod::of(config, env)?;
    let own = config.cluster_config()?.nodes.get(&config.node_id())?.clone();
    let domain = own.host.strip_prefix(&format!("{}-{}", pod.set, pod.ordinal))?.to_owned();
    Some(Box::new(move || {
        let (pod, domain) = (pod.clone(), domain.clone());
        Box::pin(async move {
            let set = pod.stateful_set().await.map_err(|err| err.to_string())?;
            let address = |ordinal| HostPort { host: format!("{}-{ordinal}{domain}", pod.set), port: own.port };
            Ok(set.ordinals().filter(|ordinal| *ordinal != pod.ordinal).map(address).collect())
        })
    }))
}

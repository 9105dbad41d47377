//! Reads this pod's StatefulSet from the Kubernetes API.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use access::{Download, Route};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::{BrokerConfig, Pem, TrustStore};
use controller::BrokerImage;
use node::{Env, read_certificate};
use security::StorePasswords;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

/// The directory with the pod's service account credentials. All Kubernetes versions mount them at this path.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The timeout for a response of Kubernetes.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The annotation in which the Helm chart records how many pods have a Service for external clients.
const EXTERNAL_SERVICES: &str = "tidelog/external-services";

/// The pod in which this broker runs.
#[derive(Clone)]
pub(crate) struct Pod {
    /// The name of its StatefulSet.
    pub(crate) set: String,
    pub(crate) ordinal: i32,
    env: Env,
}

/// A StatefulSet, as Kubernetes describes it.
#[derive(Deserialize)]
pub(crate) struct StatefulSet {
    metadata: Metadata,
    spec: Spec,
    #[serde(default)]
    status: Status,
}

#[derive(Deserialize)]
struct Namespace {
    metadata: Metadata,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    deletion_timestamp: Option<String>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    replicas: i32,
    #[serde(default)]
    min_ready_seconds: u64,
    #[serde(default)]
    ordinals: Ordinals,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Ordinals {
    start: i32,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    replicas: i32,
}

impl StatefulSet {
    /// Returns the ordinals of all pods, including those that a scale-down has not removed yet.
    pub(crate) fn ordinals(&self) -> Range<i32> {
        let start = self.spec.ordinals.start;
        start..start + self.spec.replicas.max(self.status.replicas)
    }

    /// Returns true if a broker is a pod of this set whose ordinal is beyond the set's size.
    pub(crate) fn is_surplus(&self, broker: &BrokerImage) -> bool {
        let ordinal = broker.cluster.as_ref().and_then(|address| self.ordinal_of(&address.host));
        ordinal.is_some_and(|ordinal| ordinal >= self.spec.ordinals.start + self.spec.replicas)
    }

    /// Returns true if a pod has run for `minReadySeconds`.
    pub(crate) fn is_available(&self, uptime: Duration) -> bool {
        uptime.as_secs() >= self.spec.min_ready_seconds
    }

    /// Returns the number of pods with a Service for external clients, or `None` if the pods need none.
    pub(crate) fn external_services(&self) -> Option<i32> {
        self.metadata.annotations.get(EXTERNAL_SERVICES)?.parse().ok()
    }

    fn ordinal_of(&self, host: &str) -> Option<i32> {
        let (set, ordinal) = host.split('.').next()?.rsplit_once('-')?;
        ordinal.parse().ok().filter(|_| set == self.metadata.name)
    }
}

impl Pod {
    /// Returns `None` unless `kubernetes.statefulset` is set, and the host name is that of one of its pods.
    pub(crate) fn of(config: &BrokerConfig, env: &Env) -> Option<Pod> {
        config.stateful_set().map(|(set, ordinal)| Pod { set: set.to_owned(), ordinal, env: env.clone() })
    }

    /// Reads the StatefulSet. Returns `None` if all its pods are stopping: the set is deleted or scaled to zero, or its
    /// namespace is deleted.
    pub(crate) async fn running_set(&self) -> io::Result<Option<StatefulSet>> {
        let set = match self.stateful_set().await {
            Err(err) if err.kind() == io::ErrorKind::NotFound => return Ok(None),
            set => set?,
        };
        // Kubernetes deletes a namespace's pods first, and its StatefulSets only when the pods are gone. The service
        // account may lack the permission for this request.
        let namespace = self.get::<Namespace>("api/v1", "").await;
        let is_deleted = set.metadata.deletion_timestamp.is_some()
            || namespace.is_ok_and(|namespace| namespace.metadata.deletion_timestamp.is_some());
        Ok((!is_deleted && set.spec.replicas > 0).then_some(set))
    }

    /// Reads the StatefulSet.
    pub(crate) async fn stateful_set(&self) -> io::Result<StatefulSet> {
        let set = &self.set;
        self.get("apis/apps/v1", &format!("/statefulsets/{set}")).await.map_err(|err| {
            let message = format!(
                "can't read the StatefulSet {set} ({err}); the pod must reach the Kubernetes API, and its service \
                 account needs the get permission on the StatefulSet"
            );
            io::Error::new(err.kind(), message)
        })
    }

    /// Reads the object at `path` in this pod's namespace.
    async fn get<T: DeserializeOwned>(&self, api: &str, path: &str) -> io::Result<T> {
        let disk = self.env.disk.clone();
        let read = move || {
            let read = |name: &str| {
                let file = read_certificate(&*disk, &Path::new(ACCOUNT).join(name));
                let file = file.map_err(|err| io::Error::new(io::ErrorKind::PermissionDenied, err))?;
                String::from_utf8(file.text).map_err(io::Error::other)
            };
            io::Result::Ok((read("namespace")?, read("token")?))
        };
        let (namespace, token) = self.env.blocking(read).await?;
        let url = format!("https://kubernetes.default.svc/{api}/namespaces/{}{path}", namespace.trim());
        let place = Pem::File(format!("{ACCOUNT}/ca.crt").into());
        let download = Download {
            route: Route::Direct,
            authorities: Some(TrustStore { place, passwords: StorePasswords::default() }),
            authorization: Some(format!("Bearer {}", token.trim())),
            ..Download::new(&url)
        };
        match timeout(RESPONSE_TIMEOUT, download.fetch(&self.env)).await? {
            // Some kubelets do not renew the token of a terminating pod. That is no sign of an uninstall.
            Err(_) if has_expired(&token, self.env.clock.now_ms()) => {
                Err(io::Error::other("the service account's token has expired"))
            }
            body => Ok(serde_json::from_slice(&body?)?),
        }
    }
}

/// Returns true if a JWT has expired.
fn has_expired(token: &str, now_ms: i64) -> bool {
    let claims = token.split('.').nth(1).and_then(|claims| URL_SAFE_NO_PAD.decode(claims).ok());
    let claims = claims.and_then(|claims| serde_json::from_slice::<serde_json::Value>(&claims).ok());
    claims.and_then(|claims| claims["exp"].as_i64()).is_some_and(|seconds| seconds <= now_ms / 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(rest: &str) -> StatefulSet {
        serde_json::from_str(&format!(r#"{{"metadata":{{"name":"my-log"}},{rest}}}"#)).unwrap()
    }

    #[test]
    fn pods_count_until_a_scale_down_has_removed_them() {
        assert_eq!(set(r#""spec":{"replicas":3},"status":{}"#).ordinals(), 0..3);
        assert_eq!(set(r#""spec":{"replicas":1},"status":{"replicas":3}"#).ordinals(), 0..3);
        assert_eq!(set(r#""spec":{"replicas":3,"ordinals":{"start":1}}"#).ordinals(), 1..4);
    }

    #[test]
    fn a_token_expires_at_the_second_in_its_claims() {
        let token = format!("header.{}.signature", URL_SAFE_NO_PAD.encode(r#"{"exp":20}"#));
        assert!(!has_expired(&token, 19_999) && has_expired(&token, 20_000) && !has_expired("opaque", 20_000));
    }

    #[test]
    fn only_pods_of_this_set_have_an_ordinal() {
        let set = set(r#""spec":{"replicas":3}"#);
        assert_eq!(set.ordinal_of("my-log-12.my-log-brokers.default.svc"), Some(12));
        assert_eq!(set.ordinal_of("log-12.my-log-brokers.default.svc"), None);
        assert_eq!(set.ordinal_of("10.0.0.1"), None);
    }
}

//! The settings by which brokers find each other: `cluster.nodes`, `cluster.join` and the cluster port.

use std::collections::BTreeMap;
use std::path::PathBuf;

use model::{BrokerId, HostPort};

use crate::broker::BrokerConfig;
use crate::error::ConfigError;
use crate::layers::{Given, Layers};
use crate::listeners::own_host;
use crate::origin::Origin;

/// The default port of an address in the cluster.
const CLUSTER_PORT: u16 = 9093;

/// The addresses and certificates that a broker needs to find its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// The brokers that found the cluster, by id. The list is the same on each of them, and empty on a broker that
    /// joins.
    pub nodes: BTreeMap<BrokerId, HostPort>,
    /// Brokers that a joining broker asks for admission.
    pub join: Vec<HostPort>,
    /// The address to bind the cluster port to. `None`: a free port, on the interface that leads to the broker asked
    /// for admission.
    pub listen: Option<HostPort>,
    /// The address at which other brokers reach this one. `None`: the address that it binds to.
    pub advertised: Option<HostPort>,
    /// The certificates for TLS between brokers. `None`: what they send is not encrypted.
    pub tls: Option<ClusterTls>,
}

/// The source of the certificates for TLS between brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterTls {
    /// Each broker makes its certificate from the cluster's secret (`cluster.ssl.enable`).
    Secret,
    /// `cluster.ssl.keystore.*` and `cluster.ssl.truststore.*` name files.
    Files(ClusterTlsFiles),
}

/// Files in PEM format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterTlsFiles {
    /// This broker's certificate, and the certificates between it and a trusted one.
    pub chain: PathBuf,
    /// This broker's private key.
    pub key: PathBuf,
    /// The trusted certificate authorities.
    pub trusted: PathBuf,
    /// True if a certificate must name the host that was dialled.
    pub checks_names: bool,
}

const CHAIN: &str = "cluster.ssl.keystore.certificate.chain.file";
const KEY: &str = "cluster.ssl.keystore.key.file";
const TRUSTED: &str = "cluster.ssl.truststore.certificates.file";

impl BrokerConfig {
    /// Returns the cluster id that clients are told: `advertised.cluster.id`, or else the real one.
    ///
    /// The setting never becomes the real id, because many unrelated clusters copy the same id from an example.
    pub fn advertised_cluster_id<'a>(&'a self, real: &'a str) -> &'a str {
        self.value("advertised.cluster.id").unwrap_or(real)
    }
}

/// Reads the settings `cluster.*`. Returns `None` if none of them is set, so the broker is standalone.
pub(crate) fn from_settings(
    layers: &Layers<'_>,
    node: BrokerId,
    host_name: &str,
) -> Result<Option<ClusterConfig>, ConfigError> {
    let mut nodes = read_nodes(layers)?;
    let mut join = read_addresses(layers, "cluster.join")?;
    let listen = read_address(layers, "cluster.listen")?;
    let advertised = read_address(layers, "cluster.advertise")?;
    let files = read_tls_files(layers)?;
    if !nodes.is_empty() && !join.is_empty() {
        let reason = "remove it if cluster.nodes is set: an initial member of a cluster does not join one";
        return Err(layers.bad_value("cluster.join", reason));
    }
    let own = nodes.get(&node).cloned();
    if !nodes.is_empty() && own.is_none() && layers.origin("node.id") == Origin::HostName {
        join = std::mem::take(&mut nodes).into_values().collect();
    }
    if !nodes.is_empty() && own.is_none() {
        let known: Vec<String> = nodes.keys().map(|id| id.0.to_string()).collect();
        let reason = format!("has the nodes {}, but not node.id {node}; set node.id to one of them", known.join(", "));
        return Err(layers.bad_value("cluster.nodes", reason));
    }
    if nodes.is_empty() && join.is_empty() && listen.is_none() {
        const NO_PORT: &str = "needs cluster.listen, or cluster.nodes";
        return match (advertised, files) {
            (Some(_), _) => Err(layers.bad_value("cluster.advertise", NO_PORT)),
            (None, Some(_)) => Err(layers.bad_value(CHAIN, NO_PORT)),
            (None, None) => Ok(None),
        };
    }
    let listen = listen.or_else(|| own.clone());
    let mut advertised = advertised.or(own);
    // Other brokers can't connect to ":9093" or "0.0.0.0:9093", so they are told this machine's name.
    let told = advertised.clone().or_else(|| listen.clone());
    if let Some(HostPort { port, .. }) = told.filter(HostPort::is_wildcard) {
        advertised = Some(HostPort { host: own_host(host_name), port });
    }
    let from_secret = layers.value("cluster.ssl.enable") == Some("true");
    let tls = files.map(ClusterTls::Files).or_else(|| from_secret.then_some(ClusterTls::Secret));
    Ok(Some(ClusterConfig { nodes, join, listen, advertised, tls }))
}

/// Returns the id of a broker that was given none: that of the node in `cluster.nodes` with this machine's name.
///
/// Kubernetes numbers the pods of a StatefulSet: `log-0`, `log-1` and so on. One whose neighbours are in the list gets the id that
/// continues theirs. It joins their cluster, since it was not there when they founded it.
pub(crate) fn id_of_host(given: &BTreeMap<String, Given>, host_name: &str) -> Result<Option<BrokerId>, ConfigError> {
    if ["node.id", "broker.id"].iter().any(|name| given.contains_key(*name)) {
        return Ok(None);
    }
    let nodes = read_nodes(&Layers::at_start(given))?;
    let short = |host: &str| host.split('.').next().unwrap_or_default().to_owned();
    let own = short(host_name);
    let same = |(_, place): &(&BrokerId, &HostPort)| place.host == host_name;
    let same_but_domain = |(_, place): &(&BrokerId, &HostPort)| !own.is_empty() && short(&place.host) == own;
    let found = nodes.iter().find(same).or_else(|| nodes.iter().find(same_but_domain));
    let neighbour = || {
        let (set, number) = numbered(&own)?;
        nodes.iter().find_map(|(id, place)| match numbered(&short(&place.host)) {
            Some((its_set, its_number)) if its_set == set => id.0.checked_add(number)?.checked_sub(its_number),
            _ => None,
        })
    };
    Ok(found.map(|(id, _)| *id).or_else(|| neighbour().filter(|id| *id >= 0).map(BrokerId)))
}

/// Splits a name such as `log-3` into the name of its StatefulSet and its number.
pub(crate) fn numbered(host: &str) -> Option<(String, i32)> {
    let (set, number) = host.rsplit_once('-')?;
    Some((set.to_owned(), number.parse().ok().filter(|number| *number >= 0)?))
}

/// Reads the three TLS files. Either all of them are set, or none.
fn read_tls_files(layers: &Layers<'_>) -> Result<Option<ClusterTlsFiles>, ConfigError> {
    let given = |name| layers.value(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    match [CHAIN, KEY, TRUSTED].map(given) {
        [Some(chain), Some(key), Some(trusted)] => {
            let checks_names = layers.value("cluster.ssl.endpoint.identification.algorithm") == Some("https");
            Ok(Some(ClusterTlsFiles { chain, key, trusted, checks_names }))
        }
        files => {
            let (present, missing): (Vec<_>, Vec<_>) =
                [CHAIN, KEY, TRUSTED].into_iter().zip(files).partition(|(_, file)| file.is_some());
            let Some((present, _)) = present.first() else { return Ok(None) };
            let missing: Vec<&str> = missing.into_iter().map(|(name, _)| name).collect();
            Err(layers.bad_value(
                present,
                format!("needs {} as well: TLS between brokers needs all three files", missing.join(" and ")),
            ))
        }
    }
}

/// Reads the nodes: either `host:port` each, numbered from 1, or `id@host:port` each.
fn read_nodes(layers: &Layers<'_>) -> Result<BTreeMap<BrokerId, HostPort>, ConfigError> {
    let bad = |reason: String| layers.bad_value("cluster.nodes", reason);
    let mut nodes = BTreeMap::new();
    let entries = split_list(layers, "cluster.nodes");
    let with_id = entries.iter().filter(|entry| entry.contains('@')).count();
    if with_id != 0 && with_id != entries.len() {
        return Err(bad("must specify the id of every node, as 1@host:port, or of none".to_owned()));
    }
    for (number, entry) in (1..).zip(entries) {
        let (id, place) = match entry.split_once('@') {
            Some((id, place)) => (id.parse().ok().filter(|id| *id >= 0), place),
            None => (Some(number), entry),
        };
        let id = BrokerId(id.ok_or_else(|| bad(format!("has {entry}, whose id is not a number from 0 up")))?);
        let place = parse(place).map_err(&bad)?;
        if place.port == 0 || place.host.is_empty() {
            return Err(bad(format!("has {entry}, which others can't reach: it needs a host and a port")));
        }
        if nodes.values().any(|known| *known == place) || nodes.insert(id, place).is_some() {
            return Err(bad(format!("has {entry} twice: each node has its own id and address")));
        }
    }
    Ok(nodes)
}

fn read_addresses(layers: &Layers<'_>, name: &str) -> Result<Vec<HostPort>, ConfigError> {
    split_list(layers, name).into_iter().map(|it| parse(it).map_err(|reason| layers.bad_value(name, reason))).collect()
}

fn read_address(layers: &Layers<'_>, name: &str) -> Result<Option<HostPort>, ConfigError> {
    let text = layers.value(name);
    text.map(|text| parse(text).map_err(|reason| layers.bad_value(name, reason))).transpose()
}

fn split_list<'a>(layers: &Layers<'a>, name: &str) -> Vec<&'a str> {
    layers.value(name).unwrap_or("").split(',').map(str::trim).filter(|entry| !entry.is_empty()).collect()
}

fn parse(text: &str) -> Result<HostPort, String> {
    HostPort::parse_with(text, CLUSTER_PORT)
}

#[cfg(test)]
mod tests {
    use super::ClusterTls;
    use crate::{BrokerConfig, Sources};

    fn load(settings: &[&str]) -> Result<BrokerConfig, String> {
        let set = settings.iter().map(|text| (*text).to_owned()).collect();
        BrokerConfig::load(&Sources { set, ..Sources::default() }).map_err(|err| err.to_string())
    }

    #[test]
    fn a_broker_without_settings_of_a_cluster_is_alone() {
        assert_eq!(load(&[]).unwrap().cluster_config(), None);
    }

    #[test]
    fn nodes_are_numbered_in_their_order_unless_they_say_their_ids() {
        let plain = load(&["cluster.nodes=a:1,b:2,c", "node.id=3"]).unwrap();
        let plain = plain.cluster_config().unwrap();
        let shown: Vec<String> = plain.nodes.iter().map(|(id, place)| format!("{id}@{place}")).collect();
        assert_eq!(shown, ["1@a:1", "2@b:2", "3@c:9093"]);
        assert_eq!(plain.listen.as_ref().map(ToString::to_string), Some("c:9093".to_owned()));
        let named = load(&["cluster.nodes=7@a:1,9@b:2", "node.id=9", "cluster.listen=:2"]).unwrap();
        let named = named.cluster_config().unwrap();
        assert_eq!(named.listen.as_ref().map(ToString::to_string), Some(":2".to_owned()));
        assert_eq!(named.advertised.as_ref().map(ToString::to_string), Some("b:2".to_owned()));
    }

    #[test]
    fn a_broker_without_an_id_finds_itself_by_its_name_in_the_list() {
        let id = |host: &str, settings: &[&str]| {
            let set = settings.iter().map(|text| (*text).to_owned()).collect();
            let config =
                BrokerConfig::load(&Sources { set, host_name: host.to_owned(), ..Sources::default() }).unwrap();
            let joins = config.cluster_config().is_some_and(|cluster| !cluster.join.is_empty());
            (config.node_id().0, config.has_node_id(), joins)
        };
        let hosts = "cluster.nodes=host1:9093,host2.example.com:9093";
        assert_eq!(id("host2", &[hosts]), (2, true, false));
        assert_eq!(id("host2.example.com", &[hosts]), (2, true, false));
        assert_eq!(id("host2", &[hosts, "node.id=1"]), (1, true, false));
        assert_eq!(id("laptop", &["cluster.nodes=localhost:1,localhost:2"]), (1, false, false));
        let pods = "cluster.nodes=0@log-0.logs:9093,1@log-1.logs:9093";
        assert_eq!(id("log-0", &[pods]), (0, true, false));
        assert_eq!(id("log-1", &[pods]), (1, true, false));
        assert_eq!(id("log-7", &[pods, "cluster.listen=:9093"]), (7, true, true), "a later pod joins");
        assert!(load(&[pods, "node.id=7"]).unwrap_err().contains("set node.id to one of them"));
    }

    #[test]
    fn a_port_on_every_interface_is_advertised_by_the_machines_name() {
        for listen in [":9093", "0.0.0.0:9093", "[::]:9093"] {
            let set = vec![format!("cluster.listen={listen}")];
            let config = BrokerConfig::load(&Sources { set, host_name: "host1".to_owned(), ..Sources::default() });
            let config = config.unwrap().cluster_config().unwrap().clone();
            assert_eq!(config.advertised.unwrap().to_string(), "host1:9093");
            assert_eq!(config.listen.unwrap().to_string(), listen);
        }
    }

    #[test]
    fn a_list_that_can_not_be_is_rejected_with_the_hint() {
        let rejected = |settings: &[&str]| load(settings).unwrap_err();
        assert!(rejected(&["cluster.nodes=a:1,b:2", "node.id=3"]).contains("set node.id to one of them"));
        assert!(rejected(&["cluster.nodes=1@a:1,2@a:1"]).contains("has 2@a:1 twice"));
        assert!(rejected(&["cluster.nodes=1@a:1,1@b:1"]).contains("has 1@b:1 twice"));
        assert!(rejected(&["cluster.nodes=1@a:1,b:1"]).contains("must specify the id of every node"));
        assert!(rejected(&["cluster.nodes=x@a:1"]).contains("not a number"));
        assert!(rejected(&["cluster.nodes=:1"]).contains("needs a host and a port"));
        assert!(rejected(&["cluster.nodes=a:1", "cluster.join=b:1"]).contains("remove it"));
        assert!(rejected(&["cluster.advertise=a:1"]).contains("needs cluster.listen"));
    }

    #[test]
    fn tls_between_brokers_takes_the_secret_or_three_files() {
        let files = ["certificate.chain.file=c", "key.file=k"].map(|file| format!("cluster.ssl.keystore.{file}"));
        let [chain, key] = files.each_ref().map(String::as_str);
        let (trusted, nodes) = ("cluster.ssl.truststore.certificates.file=t", "cluster.nodes=a:1");
        let tls = |settings: &[&str]| load(settings).unwrap().cluster_config().unwrap().tls.clone();
        let checks_names = |settings: &[&str]| match tls(settings) {
            Some(ClusterTls::Files(files)) => files.checks_names,
            other => panic!("{other:?}"),
        };
        assert_eq!(tls(&[nodes]), None);
        assert_eq!(tls(&[nodes, "cluster.ssl.enable=true"]), Some(ClusterTls::Secret));
        assert_eq!(tls(&[nodes, "secure=true"]), Some(ClusterTls::Secret));
        assert_eq!(tls(&[nodes, "secure=true", "cluster.ssl.enable=false"]), None);
        assert_eq!(load(&["secure=true"]).unwrap().cluster_config(), None);
        assert!(checks_names(&[nodes, chain, key, trusted, "secure=true"]));
        let any_name = "cluster.ssl.endpoint.identification.algorithm=";
        assert!(!checks_names(&[nodes, chain, key, trusted, any_name]));
        let rejected = |settings: &[&str]| load(settings).unwrap_err();
        assert!(rejected(&[nodes, chain]).contains("needs cluster.ssl.keystore.key.file and cluster.ssl.truststore"));
        assert!(rejected(&[nodes, chain, trusted]).contains("needs cluster.ssl.keystore.key.file as well"));
        assert!(rejected(&[chain, key, trusted]).contains("needs cluster.listen"));
    }
}

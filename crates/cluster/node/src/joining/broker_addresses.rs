//! The addresses of a cluster's brokers, as one broker sends them to another.

use std::collections::BTreeMap;

use bytes::Bytes;
use controller::ClusterImage;
use model::{BrokerId, HostPort};

/// A broker's id, and the host and port of its cluster port. Sent to other brokers, so it can't change.
type Row = (i32, String, u16);

/// Returns the brokers of the image that have a cluster port.
pub(crate) fn of(image: &ClusterImage) -> BTreeMap<BrokerId, HostPort> {
    image.brokers().filter_map(|broker| Some((broker.id, broker.cluster.clone()?))).collect()
}

pub(crate) fn encode(brokers: &BTreeMap<BrokerId, HostPort>) -> Bytes {
    let rows: Vec<Row> = brokers.iter().map(|(id, place)| (id.0, place.host.clone(), place.port)).collect();
    rmp_serde::to_vec(&rows).expect("writing text and numbers to memory cannot fail").into()
}

/// Decodes a list of addresses. Returns `None` if the bytes are in the format of another version.
pub(crate) fn decode(bytes: &[u8]) -> Option<BTreeMap<BrokerId, HostPort>> {
    let rows: Vec<Row> = rmp_serde::from_slice(bytes).ok()?;
    Some(rows.into_iter().map(|(id, host, port)| (BrokerId(id), HostPort { host, port })).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_roster_is_understood_and_other_words_are_not() {
        let brokers = BTreeMap::from([(BrokerId(3), HostPort { host: "host-3".to_owned(), port: 9093 })]);
        assert_eq!(decode(&encode(&brokers)), Some(brokers));
        assert_eq!(decode(b"\xff"), None);
    }
}

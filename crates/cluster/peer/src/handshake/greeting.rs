//! The four messages of the handshake, and their encoding: the dialling broker's *knock*, the dialled broker's
//! *challenge*, the dialling broker's *introduction*, and the dialled broker's *answer*. See
//! `docs/architecture/peer-protocol.md`. Later versions must understand these messages: `golden.rs` holds the expected
//! bytes.

use model::{BrokerId, HostPort};
use uuid::Uuid;

use crate::secret::PROOF_BYTES;
use crate::{Identity, Secret};

/// The first bytes of the first two messages.
const MAGIC: &[u8; 8] = b"TIDEPEER";

/// The lowest and the highest protocol version that this broker speaks.
pub(crate) const VERSIONS: (u8, u8) = (1, 2);

/// The first version with probes and relays.
pub(crate) const RELAYS_SINCE: u8 = 2;

/// The maximum number of brokers that relay one connection. That is enough for a chain of five brokers.
pub(crate) const MAX_RELAYS: usize = 3;

/// The length of the first two messages, the same in all versions.
pub(crate) const OPENING_BYTES: usize = 12 + NONCE_BYTES + PROOF_BYTES;

const NONCE_BYTES: usize = 32;

/// The longest body of the last two messages.
pub(crate) const MAX_BODY_BYTES: usize = 512;

/// The longest text of a rejection.
const MAX_WORDS_BYTES: usize = 400;

const MAX_CLUSTER_BYTES: usize = 64;

/// One of the first two messages: the knock of the dialling broker, or the challenge that answers it.
pub(crate) struct Opening(pub(crate) [u8; OPENING_BYTES]);

impl Opening {
    /// The length of the message without its proof.
    const SAID: usize = OPENING_BYTES - PROOF_BYTES;

    /// Returns the first message, from the broker that dials.
    pub(crate) fn knock(secret: &Secret, versions: (u8, u8), nonce: [u8; NONCE_BYTES]) -> Self {
        Opening::new([versions.0, versions.1, 0, 0], nonce, |said| secret.prove("tidelog peer knock", &[said]))
    }

    /// Returns true if the knock was made with the cluster's secret. The knock may still be a replay of an earlier one:
    /// only the third message rules that out.
    pub(crate) fn is_honest_knock(&self, secret: &Secret) -> bool {
        secret.verify("tidelog peer knock", &[&self.0[..Self::SAID]], &self.0[Self::SAID..])
    }

    /// Returns the second message, from the broker that was dialled.
    pub(crate) fn challenge(secret: &Secret, versions: (u8, u8), knock: &Opening, nonce: [u8; NONCE_BYTES]) -> Self {
        let speak = [knock.common_version(versions).unwrap_or(0), versions.0, versions.1, 0];
        Opening::new(speak, nonce, |said| secret.prove("tidelog peer challenge", &[&knock.0, said]))
    }

    /// Returns true if the challenge was made with the cluster's secret, in response to this knock.
    pub(crate) fn is_honest_challenge(&self, secret: &Secret, knock: &Opening) -> bool {
        secret.verify("tidelog peer challenge", &[&knock.0, &self.0[..Self::SAID]], &self.0[Self::SAID..])
    }

    /// Returns true if the message starts with this protocol's magic bytes.
    pub(crate) fn is_ours(&self) -> bool {
        self.0.starts_with(MAGIC)
    }

    /// For a knock: returns the highest version that both ends speak.
    pub(crate) fn common_version(&self, versions: (u8, u8)) -> Option<u8> {
        let (lowest, highest) = (self.0[8], self.0[9]);
        let common = highest.min(versions.1);
        (common >= lowest.max(versions.0)).then_some(common)
    }

    /// For a challenge: returns the chosen version, and the versions that the sender speaks.
    pub(crate) fn chosen_version(&self) -> (u8, (u8, u8)) {
        (self.0[8], (self.0[9], self.0[10]))
    }

    fn new(speak: [u8; 4], nonce: [u8; NONCE_BYTES], prove: impl FnOnce(&[u8]) -> [u8; PROOF_BYTES]) -> Self {
        let mut bytes = [0; OPENING_BYTES];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..12].copy_from_slice(&speak);
        bytes[12..Self::SAID].copy_from_slice(&nonce);
        let proof = prove(&bytes[..Self::SAID]);
        bytes[Self::SAID..].copy_from_slice(&proof);
        Opening(bytes)
    }
}

/// The purpose of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// The main connection between two brokers, for calls in both directions.
    Pair,
    /// A connection for calls of the dialling broker only.
    Ask,
    /// A request to forward all further bytes to another broker, and back.
    Relay,
    /// A [channel](crate::Peers::call_on) with this number, for calls of the dialling broker only.
    Channel(u8),
}

/// Flow-control windows: bytes of unanswered calls that a broker accepts at a time, by lane.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Windows {
    pub(crate) urgent: u32,
    pub(crate) bulk: u32,
}

/// The third message: the dialling broker introduces itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Introduction {
    pub(crate) purpose: Purpose,
    /// The broker that the sender wants to reach, or `None` for whichever broker responds.
    pub(crate) to: Option<BrokerId>,
    pub(crate) windows: Windows,
    pub(crate) identity: Identity,
    /// For `Purpose::Pair`: the brokers that relay the connection, starting with the one nearest to the dialling
    /// broker. For `Purpose::Relay`: the next broker.
    pub(crate) route: Vec<BrokerId>,
    /// The number of channels that the sender has threads for, besides the main connection.
    pub(crate) channels: u8,
}

/// The fourth message: the dialled broker introduces itself, or rejects the connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum HandshakeResponse {
    Welcome { windows: Windows, identity: Identity, channels: u8 },
    Rejection(Rejection),
}

/// A rejection of a broker that has the secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Rejection {
    pub(crate) reason: Reason,
    /// The explanation for the rejected broker's operator.
    pub(crate) words: String,
}

/// The reason of a rejection, which tells the rejected broker how to react.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    /// The rejected broker belongs to another cluster, uses another broker's node id, or wanted to reach a different
    /// broker. An operator has to correct this.
    Misplaced = 1,
    /// The broker has dialled itself.
    Myself = 2,
    /// The two brokers already have a connection, dialled by the one with the lower id.
    Duplicate = 3,
    /// The broker may try again later.
    Later = 4,
}

impl Introduction {
    pub(crate) fn encode(&self, version: u8) -> Vec<u8> {
        let mut body = match self.purpose {
            Purpose::Pair => vec![1],
            Purpose::Ask => vec![2],
            Purpose::Relay => vec![3],
            Purpose::Channel(number) => vec![4, number],
        };
        body.extend(self.to.map_or(-1, |broker| broker.0).to_le_bytes());
        put_windows(&mut body, self.windows);
        put_identity(&mut body, &self.identity);
        if version >= RELAYS_SINCE {
            body.push(self.route.len() as u8);
            body.extend(self.route.iter().flat_map(|broker| broker.0.to_le_bytes()));
            put_channels(&mut body, self.channels);
        }
        body
    }

    /// Returns `None` if the bytes are malformed. Bytes after the known fields belong to a later version and are
    /// ignored.
    pub(crate) fn decode(mut body: &[u8], version: u8) -> Option<Self> {
        let purpose = match take(&mut body)? {
            [1] => Purpose::Pair,
            [2] => Purpose::Ask,
            [3] => Purpose::Relay,
            [4] => Purpose::Channel(u8::from_le_bytes(take(&mut body)?)),
            _ => return None,
        };
        let to = i32::from_le_bytes(take(&mut body)?);
        let windows = take_windows(&mut body)?;
        let identity = take_identity(&mut body)?;
        let [length] = if version >= RELAYS_SINCE { take(&mut body)? } else { [0] };
        let route: Option<Vec<_>> =
            (0..length).map(|_| take(&mut body).map(i32::from_le_bytes).map(BrokerId)).collect();
        let route =
            route.filter(|route| route.len() <= MAX_RELAYS && (purpose != Purpose::Relay || route.len() == 1))?;
        let channels = if version >= RELAYS_SINCE { take_channels(&mut body) } else { 0 };
        Some(Introduction { purpose, to: (to >= 0).then_some(BrokerId(to)), windows, identity, route, channels })
    }
}

impl HandshakeResponse {
    pub(crate) fn encode(&self) -> Vec<u8> {
        match self {
            HandshakeResponse::Welcome { windows, identity, channels } => {
                let mut body = vec![0];
                put_windows(&mut body, *windows);
                put_identity(&mut body, identity);
                put_channels(&mut body, *channels);
                body
            }
            HandshakeResponse::Rejection(Rejection { reason, words }) => {
                let mut body = vec![*reason as u8];
                body.extend(words[..words.floor_char_boundary(MAX_WORDS_BYTES)].bytes());
                body
            }
        }
    }

    pub(crate) fn decode(mut body: &[u8]) -> Option<Self> {
        let reason = match take(&mut body)? {
            [0] => {
                let windows = take_windows(&mut body)?;
                let identity = take_identity(&mut body)?;
                return Some(HandshakeResponse::Welcome { windows, identity, channels: take_channels(&mut body) });
            }
            [1] => Reason::Misplaced,
            [2] => Reason::Myself,
            [3] => Reason::Duplicate,
            _ => Reason::Later,
        };
        Some(HandshakeResponse::Rejection(Rejection { reason, words: String::from_utf8_lossy(body).into_owned() }))
    }
}

fn put_windows(body: &mut Vec<u8>, windows: Windows) {
    body.extend(windows.urgent.to_le_bytes());
    body.extend(windows.bulk.to_le_bytes());
}

fn take_windows(body: &mut &[u8]) -> Option<Windows> {
    let urgent = u32::from_le_bytes(take(body)?);
    Some(Windows { urgent, bulk: u32::from_le_bytes(take(body)?) })
}

/// A broker without channels omits their number, as earlier versions do.
fn put_channels(body: &mut Vec<u8>, channels: u8) {
    if channels > 0 {
        body.push(channels);
    }
}

fn take_channels(body: &mut &[u8]) -> u8 {
    take(body).map_or(0, u8::from_le_bytes)
}

/// Encodes an identity, for handshakes and frames.
pub(crate) fn put_identity(body: &mut Vec<u8>, identity: &Identity) {
    let Identity { broker, directory, incarnation, address, cluster } = identity;
    let cluster = cluster.as_deref().unwrap_or_default();
    body.extend(broker.0.to_le_bytes());
    body.extend(directory.as_bytes());
    body.extend(incarnation.to_le_bytes());
    body.extend(address.port.to_le_bytes());
    for text in [address.host.as_str(), cluster] {
        body.push(text.len() as u8);
        body.extend(text.as_bytes());
    }
}

/// Decodes an identity. Returns `None` if the bytes are malformed.
pub(crate) fn take_identity(body: &mut &[u8]) -> Option<Identity> {
    let broker = BrokerId(i32::from_le_bytes(take(body)?));
    let directory = Uuid::from_bytes(take(body)?);
    let incarnation = u64::from_le_bytes(take(body)?);
    let port = u16::from_le_bytes(take(body)?);
    let address = HostPort { host: take_text(body)?, port };
    let cluster = Some(take_text(body)?).filter(|cluster| !cluster.is_empty());
    let identity = Identity { broker, directory, incarnation, address, cluster };
    is_legal(&identity).then_some(identity)
}

/// Returns true if an identity fits into a handshake.
pub(crate) fn is_legal(identity: &Identity) -> bool {
    let cluster = identity.cluster.as_ref();
    identity.broker.0 >= 0
        && is_dialable(&identity.address)
        && cluster.is_none_or(|id| id.len() <= MAX_CLUSTER_BYTES && id.chars().all(|c| c.is_ascii_graphic()))
}

fn is_dialable(address: &HostPort) -> bool {
    /// The longest host name of the Domain Name System (RFC 1035).
    const MAX_HOST_BYTES: usize = 255;
    (1..=MAX_HOST_BYTES).contains(&address.host.len()) && address.has_ascii_host() && address.port != 0
}

fn take<const N: usize>(body: &mut &[u8]) -> Option<[u8; N]> {
    let (bytes, rest) = body.split_first_chunk()?;
    *body = rest;
    Some(*bytes)
}

fn take_text(body: &mut &[u8]) -> Option<String> {
    let [length] = take(body)?;
    let (text, rest) = body.split_at_checked(usize::from(length))?;
    *body = rest;
    String::from_utf8(text.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undiallable_addresses_are_rejected() {
        let address = |host: &str, port| HostPort { host: host.to_owned(), port };
        assert!(is_dialable(&address("fe80::1%eth0", 9190)));
        for (host, port) in [("", 1), ("a", 0), ("a b", 1), ("a/b", 1), ("ä", 1), (&"a".repeat(256), 1)] {
            assert!(!is_dialable(&address(host, port)), "{host}:{port}");
        }
    }
}

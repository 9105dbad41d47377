//! The handshake: both ends prove with an HMAC (the *proof*) that they have the cluster's secret, then exchange their
//! identities.
//!
//! A client that connects without the secret gets no bytes in return. Bytes that are read before the proof are not
//! kept. No message is longer than a few hundred bytes.
//!
//! Each end also sends a *probe*: enough zeros to fill a packet. A network path with a wrong MTU then fails during the
//! handshake, before anything relies on the connection.

pub(crate) mod greeting;

use std::io::{self, ErrorKind};
use std::time::Duration;

use model::Random;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::secret::PROOF_BYTES;
use crate::{Secret, Stream, tls};
use greeting::{
    HandshakeResponse, Introduction, MAX_BODY_BYTES, OPENING_BYTES, Opening, RELAYS_SINCE, Reason, Rejection, VERSIONS,
};

/// The length of a probe: more than fits into a jumbo frame, and less than TCP sends without an acknowledgement.
const PROBE_BYTES: usize = 9000;

/// The maximum time from a message to the end of the probe after it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The start of the message for a lost probe. Brokers of all versions recognize that fault in a rejection by this text.
pub(crate) const PROBE_LOST: &str =
    "small packets arrive, but large ones don't; check the MTU of both machines and of the network between them";

/// The reason why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    #[error("the connection broke during the handshake: {0}")]
    Broken(io::Error),
    /// The fault is in TLS, below the handshake.
    #[error("{0}")]
    Tls(String),
    #[error("the handshake timed out; check the other broker and the network")]
    TooSlow,
    #[error("{PROBE_LOST}, and whether that network is overloaded")]
    ProbeLost,
    /// The dialled broker closed the connection without a response. Brokers do so if the secrets differ, and
    /// proxies if the broker is down.
    #[error(
        "it closed the connection without a response; either it is down behind a proxy, or it has another cluster secret: \
         check that it runs, and give all brokers of the cluster the same secret"
    )]
    Unanswered,
    /// The dialling broker has another secret.
    #[error("it does not know the cluster's secret; if it is a broker of this cluster, give it the same secret")]
    WrongSecret,
    #[error("no broker's cluster port listens there; check the address")]
    Foreign,
    #[error(
        "it speaks versions {0} to {1} of the brokers' protocol, this broker {low} to {high}; upgrade the older one",
        low = VERSIONS.0, high = VERSIONS.1
    )]
    Version(u8, u8),
    #[error("it sent a message that this broker does not understand; run the same version on both brokers")]
    Malformed,
    #[error("{}", .0.words)]
    Rejected(Rejection),
}

impl From<io::Error> for HandshakeError {
    fn from(reason: io::Error) -> Self {
        tls::explain_rejection(&reason).map_or_else(|| HandshakeError::Broken(reason), HandshakeError::Tls)
    }
}

/// Does the handshake of the dialling broker. Returns the other end's side of it.
pub(crate) async fn dial(
    stream: &mut dyn Stream,
    secret: &Secret,
    random: &dyn Random,
    me: &Introduction,
) -> Result<Introduction, HandshakeError> {
    let knock = Opening::knock(secret, VERSIONS, nonce(random));
    stream.write_all(&knock.0).await?;
    stream.flush().await?;
    let challenge = read_opening(stream).await.map_err(|err| match err.kind() {
        ErrorKind::UnexpectedEof => HandshakeError::Unanswered,
        _ => err.into(),
    })?;
    if !challenge.is_ours() {
        return Err(HandshakeError::Foreign);
    }
    if !challenge.is_honest_challenge(secret, &knock) {
        return Err(HandshakeError::WrongSecret);
    }
    let (chosen, (lowest, highest)) = challenge.chosen_version();
    if !(VERSIONS.0..=VERSIONS.1).contains(&chosen) || (chosen < RELAYS_SINCE && !me.route.is_empty()) {
        return Err(HandshakeError::Version(lowest, highest));
    }
    read_probe(stream, chosen).await?;
    let introduction = Sealed::seal(secret, "tidelog peer introduction", &[&knock.0, &challenge.0], me.encode(chosen));
    introduction.write(stream).await?;
    write_probe(stream, chosen).await?;
    let answer = Sealed::read(stream).await?;
    let said = [&knock.0[..], &challenge.0, &introduction.0];
    let body = answer.open(secret, "tidelog peer answer", &said).ok_or(HandshakeError::WrongSecret)?;
    match HandshakeResponse::decode(body).ok_or(HandshakeError::Malformed)? {
        HandshakeResponse::Rejection(rejection) => Err(HandshakeError::Rejected(rejection)),
        HandshakeResponse::Welcome { windows, identity, channels } => {
            Ok(Introduction { windows, identity, channels, ..me.clone() })
        }
    }
}

/// The dialled broker's half-finished handshake: the other end has introduced itself, and has no response yet.
pub(crate) struct Introduced {
    pub(crate) introduction: Introduction,
    /// All messages so far, which the proof of the response covers.
    said: Vec<u8>,
}

/// Does the first half of the handshake of the dialled broker.
pub(crate) async fn receive(
    stream: &mut dyn Stream,
    secret: &Secret,
    random: &dyn Random,
) -> Result<Introduced, HandshakeError> {
    let knock = read_opening(stream).await?;
    if !knock.is_ours() {
        return Err(HandshakeError::Foreign);
    }
    if !knock.is_honest_knock(secret) {
        return Err(HandshakeError::WrongSecret);
    }
    let challenge = Opening::challenge(secret, VERSIONS, &knock, nonce(random));
    stream.write_all(&challenge.0).await?;
    stream.flush().await?;
    let version = knock.common_version(VERSIONS).ok_or(HandshakeError::Version(knock.0[8], knock.0[9]))?;
    write_probe(stream, version).await?;
    let introduction = Sealed::read(stream).await?;
    let said = [&knock.0[..], &challenge.0];
    let body = introduction.open(secret, "tidelog peer introduction", &said).ok_or(HandshakeError::WrongSecret)?;
    let said = [&knock.0[..], &challenge.0, &introduction.0].concat();
    let introduction = Introduction::decode(body, version).ok_or(HandshakeError::Malformed)?;
    let introduced = Introduced { introduction, said };
    let probed = read_probe(stream, version).await;
    if let Err(err @ HandshakeError::ProbeLost) = &probed {
        let rejection = Rejection { reason: Reason::Misplaced, words: err.to_string() };
        introduced.answer(stream, secret, &HandshakeResponse::Rejection(rejection)).await?;
    }
    probed.map(|()| introduced)
}

impl Introduced {
    /// Does the second half of the handshake: sends the response.
    pub(crate) async fn answer(
        &self,
        stream: &mut dyn Stream,
        secret: &Secret,
        answer: &HandshakeResponse,
    ) -> Result<(), HandshakeError> {
        let sealed = Sealed::seal(secret, "tidelog peer answer", &[&self.said], answer.encode());
        Ok(sealed.write(stream).await?)
    }
}

/// A message with its length in front and its proof at the end.
struct Sealed(Vec<u8>);

impl Sealed {
    /// Adds the length and the proof. The proof also covers `purpose` and all earlier messages (`said`). So the
    /// `purpose` strings can't change: brokers of different versions must use the same ones.
    fn seal(secret: &Secret, purpose: &str, said: &[&[u8]], body: Vec<u8>) -> Self {
        assert!(body.len() <= MAX_BODY_BYTES, "an identity was checked, and words were cut, to fit");
        let mut bytes = (body.len() as u16).to_le_bytes().to_vec();
        bytes.extend(body);
        let proof = secret.prove(purpose, &[said, &[&bytes]].concat());
        bytes.extend(proof);
        Sealed(bytes)
    }

    /// Returns the body if the sender has the secret.
    fn open(&self, secret: &Secret, purpose: &str, said: &[&[u8]]) -> Option<&[u8]> {
        let (message, proof) = self.0.split_at(self.0.len() - PROOF_BYTES);
        secret.verify(purpose, &[said, &[message]].concat(), proof).then_some(&message[2..])
    }

    async fn read(stream: &mut dyn Stream) -> Result<Self, HandshakeError> {
        let mut length = [0; 2];
        stream.read_exact(&mut length).await?;
        let body = usize::from(u16::from_le_bytes(length));
        if body > MAX_BODY_BYTES {
            return Err(HandshakeError::Malformed);
        }
        let mut bytes = vec![0; 2 + body + PROOF_BYTES];
        bytes[..2].copy_from_slice(&length);
        stream.read_exact(&mut bytes[2..]).await?;
        Ok(Sealed(bytes))
    }

    async fn write(&self, stream: &mut dyn Stream) -> io::Result<()> {
        stream.write_all(&self.0).await?;
        stream.flush().await
    }
}

async fn read_opening(stream: &mut dyn Stream) -> io::Result<Opening> {
    let mut bytes = [0; OPENING_BYTES];
    stream.read_exact(&mut bytes).await?;
    Ok(Opening(bytes))
}

async fn write_probe(stream: &mut dyn Stream, version: u8) -> io::Result<()> {
    if version >= RELAYS_SINCE {
        stream.write_all(&[0; PROBE_BYTES]).await?;
    }
    stream.flush().await
}

async fn read_probe(stream: &mut dyn Stream, version: u8) -> Result<(), HandshakeError> {
    if version < RELAYS_SINCE {
        return Ok(());
    }
    let mut probe = vec![0; PROBE_BYTES];
    timeout(PROBE_TIMEOUT, stream.read_exact(&mut probe)).await.map_err(|_| HandshakeError::ProbeLost)??;
    probe.iter().all(|byte| *byte == 0).then_some(()).ok_or(HandshakeError::Malformed)
}

/// Returns a nonce. It must never repeat, and must not be predictable. [`Random`] is meant for ids and not for secrets,
/// but that is enough here.
fn nonce(random: &dyn Random) -> [u8; 32] {
    let mut nonce = [0; 32];
    nonce[..16].copy_from_slice(&random.bytes());
    nonce[16..].copy_from_slice(&random.bytes());
    nonce
}

//! Frames: the units in which data is sent after the handshake. See `docs/architecture/peer-protocol.md`. Later
//! versions must understand this wire format, whose expected bytes are in `golden.rs`.

use crc_fast::{CrcAlgorithm, Digest};

use crate::{CallError, Urgency};

/// The length of a frame's head.
pub(crate) const HEAD_BYTES: usize = 24;

/// The type of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FrameType {
    /// A call, or a piece of it.
    Request = 1,
    /// A reply, or a piece of it.
    Reply = 2,
    /// The message with which a service rejected a call.
    Failure = 3,
    /// The caller has cancelled a call.
    Cancel = 4,
    /// A heartbeat, with gossip from the service.
    Heartbeat = 5,
    /// A new identity of the sender, which has learnt its cluster's id.
    Identity = 6,
    /// Tells that no more calls will come on this connection, since a better one exists.
    Retire = 7,
    /// Tells that the sender closes the connection. The reason is in `kind`, and a message follows.
    Goodbye = 8,
    /// The ids of the brokers with which the sender has a direct connection.
    Neighbors = 128,
    /// A broker ignores the frame types from 128 on that it does not know.
    Unknown = 129,
}

/// The reason why one end closes a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Goodbye {
    /// Its process is ending.
    Stopping = 1,
    /// The other broker is no longer among its known brokers.
    Dropped = 2,
    /// The other broker belongs to another cluster.
    OtherCluster = 3,
}

/// The head of a frame, which precedes the body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Head {
    pub(crate) frame_type: FrameType,
    /// For a call: the kind of request. For a heartbeat: whether the sender rests. For a good-bye: the reason.
    /// Otherwise 0.
    pub(crate) kind: u8,
    pub(crate) lane: Urgency,
    /// The number of the call that the frame belongs to, given by the caller, or 0.
    pub(crate) call: u64,
    /// Bytes of body in this frame.
    pub(crate) length: u32,
    /// Bytes of the same message in later frames.
    pub(crate) remaining: u32,
}

impl Head {
    /// Returns the head of a frame that holds a whole message.
    pub(crate) fn whole(frame_type: FrameType, lane: Urgency, call: u64, length: usize) -> Self {
        Head { frame_type, kind: 0, lane, call, length: length as u32, remaining: 0 }
    }

    /// Encodes the head, with the checksum of head and body.
    pub(crate) fn encode<'a>(&self, body: impl IntoIterator<Item = &'a [u8]>) -> [u8; HEAD_BYTES] {
        let mut bytes = [0; HEAD_BYTES];
        bytes[4..8].copy_from_slice(&self.length.to_le_bytes());
        bytes[8..12].copy_from_slice(&self.remaining.to_le_bytes());
        bytes[12..20].copy_from_slice(&self.call.to_le_bytes());
        bytes[20] = self.frame_type as u8;
        bytes[21] = self.kind;
        bytes[22] = self.lane as u8;
        let mut check = Check::new(&bytes);
        body.into_iter().for_each(|part| check.update(part));
        bytes[..4].copy_from_slice(&check.value().to_le_bytes());
        bytes
    }

    /// Decodes a head.
    pub(crate) fn decode(bytes: &[u8; HEAD_BYTES]) -> Result<Head, Violation> {
        let number = |at: usize| u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let frame_type = match bytes[20] {
            1 => FrameType::Request,
            2 => FrameType::Reply,
            3 => FrameType::Failure,
            4 => FrameType::Cancel,
            5 => FrameType::Heartbeat,
            6 => FrameType::Identity,
            7 => FrameType::Retire,
            8 => FrameType::Goodbye,
            128 => FrameType::Neighbors,
            129.. => FrameType::Unknown,
            unknown => return Err(Violation::Unknown(unknown)),
        };
        let lane = match bytes[22] {
            0 => Urgency::Urgent,
            1 => Urgency::Bulk,
            unknown => return Err(Violation::Unknown(unknown)),
        };
        let call = u64::from(number(12)) | u64::from(number(16)) << 32;
        Ok(Head { frame_type, kind: bytes[21], lane, call, length: number(4), remaining: number(8) })
    }

    /// Returns the length of the whole message, if this is its first frame.
    pub(crate) fn message_bytes(&self) -> usize {
        self.length as usize + self.remaining as usize
    }
}

/// The CRC-32C of a frame's head and body. TCP's checksum misses one corrupt packet in 65,536, and a follower would
/// store a corrupt entry and acknowledge it.
#[derive(Debug)]
pub(crate) struct Check {
    digest: Digest,
    stated: u32,
}

impl Check {
    pub(crate) fn new(head: &[u8; HEAD_BYTES]) -> Self {
        let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
        digest.update(&head[4..]);
        Check { digest, stated: u32::from_le_bytes([head[0], head[1], head[2], head[3]]) }
    }

    pub(crate) fn update(&mut self, body: &[u8]) {
        self.digest.update(body);
    }

    fn value(&self) -> u32 {
        self.digest.finalize() as u32
    }

    /// # Errors
    /// If the frame differs from the one that its sender wrote.
    pub(crate) fn verify(&self) -> Result<(), Violation> {
        if self.value() == self.stated { Ok(()) } else { Err(Violation::Corrupt) }
    }
}

/// A fault that ends a connection, since nothing after it could be understood.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Violation {
    #[error("a corrupt frame arrived; check the network, and the memory of both machines")]
    Corrupt,
    #[error("a frame of an unknown kind arrived ({0}); run the same version on both brokers")]
    Unknown(u8),
    #[error("a frame of {0} bytes arrived, which is above the limit")]
    TooLong(usize),
    #[error("the pieces of a message do not fit together")]
    Pieces,
    #[error("more concurrent calls arrived than this broker allows")]
    Window,
    #[error("a frame arrived that is not allowed on this connection")]
    OutOfPlace,
}

/// Bytes that each call takes from the flow-control window in addition to its message: about the memory that an empty
/// call needs. This also bounds the number of empty calls. The window is the number of bytes of unanswered calls that
/// the other broker accepts.
const CALL_OVERHEAD_BYTES: usize = 256;

/// Returns the bytes that a call takes from a window. Both ends must compute the same value, so the formula can't
/// change.
pub(crate) fn charge(message_bytes: usize) -> usize {
    message_bytes + CALL_OVERHEAD_BYTES
}

/// Returns the lane for a message: long messages always take the bulk lane.
pub(crate) fn lane_of(wanted: Urgency, message_bytes: usize) -> Result<Urgency, CallError> {
    match message_bytes {
        bytes if bytes > crate::MAX_MESSAGE_BYTES => Err(CallError::TooLong { bytes }),
        bytes if bytes > crate::MAX_URGENT_BYTES => Ok(Urgency::Bulk),
        _ => Ok(wanted),
    }
}

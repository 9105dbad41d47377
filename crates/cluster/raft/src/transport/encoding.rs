//! The wire format of the messages between members. Numbers are little-endian, and the first byte is the version of the
//! encoding. Brokers of different versions send these bytes to each other, so the layout can't change. A broker takes
//! part in a group only if it can read all messages that other members write. `tests.rs` holds the expected bytes.
//!
//! | what | bytes |
//! |---|---|
//! | request | version u8, kind u8, group u32, to: voter, then by kind: |
//! | 0 pre-vote, 1 vote | term_vote, last: id?, transferred u8 |
//! | 2 append | term_vote, incarnation u64, needed from u64, previous: id?, committed: id?, entries u32, for each: kind u8, term u64, node i32, length u32; then all payloads |
//! | 3 transfer leadership | term_vote, to: voter, last: id? |
//! | 4 install | term_vote, applied: term u64, node i32, index u64; membership: length u32, bytes; offer: the rest |
//! | reply | version u8, kind u8, then by kind: |
//! | 0 vote | term_vote, last: id?, granted u8 |
//! | 1 append | 0 all, 1 up to: id?, 2 conflict, 3 superseded: term_vote |
//! | 2 transfer leadership | accepted u8 |
//! | 3 install | term_vote, progress u8 (0 installed, 1 installing, 2 failed) |
//! | term_vote | elected u8, term u64, voter |
//! | voter | broker i32, directory 16 bytes |
//! | id? | known u8 (0 or 1), term u64, node i32, index u64 |
//!
//! The entries of an append follow directly after `previous`, so their indexes are not sent.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use journal::{Entry, EntryId};
use model::RaftGroupId;
use uuid::Uuid;

use super::{
    Append, Appended, ElectionRequest, Install, InstallProgress, Reply, Request, TermVote, TransferLeadership,
};
use crate::{Applied, MemberId};

const VERSION: u8 = 1;

const PRE_VOTE: u8 = 0;
const VOTE: u8 = 1;
const APPEND: u8 = 2;
const TRANSFER_LEADERSHIP: u8 = 3;
const INSTALL: u8 = 4;

const VOTED: u8 = 0;
const APPENDED: u8 = 1;
const LEADERSHIP_TRANSFERRED: u8 = 2;
const INSTALLED: u8 = 3;

/// The size of a small request, so that its buffer need not grow.
const HEAD_BYTES: usize = 160;
/// The size of an entry without its payload.
const ENTRY_BYTES: usize = 17;

/// Encodes a request as a head and its payloads. The payloads are shared with the request and not copied. The receiver
/// must get all parts one after another, in one buffer.
pub fn encode_request(group: RaftGroupId, to: MemberId, request: &Request) -> (Bytes, Vec<Bytes>) {
    let entries = if let Request::Append(append) = request { append.entries.len() } else { 0 };
    let mut head = BytesMut::with_capacity(HEAD_BYTES + entries * ENTRY_BYTES);
    let mut start = |kind| {
        head.put_u8(VERSION);
        head.put_u8(kind);
        head.put_u32_le(group.0);
        put_voter(&mut head, to);
    };
    let parts = match request {
        Request::PreVote(candidacy) => {
            start(PRE_VOTE);
            put_election_request(&mut head, candidacy)
        }
        Request::Vote(candidacy) => {
            start(VOTE);
            put_election_request(&mut head, candidacy)
        }
        Request::Append(append) => {
            start(APPEND);
            put_append(&mut head, append)
        }
        Request::TransferLeadership(TransferLeadership { term_vote, to, last }) => {
            start(TRANSFER_LEADERSHIP);
            put_term_vote(&mut head, term_vote);
            put_voter(&mut head, *to);
            put_id(&mut head, *last);
            Vec::new()
        }
        Request::Install(Install { term_vote, applied, offer }) => {
            start(INSTALL);
            put_term_vote(&mut head, term_vote);
            put_known_id(&mut head, applied.id);
            head.put_u32_le(applied.membership.len() as u32);
            head.put_slice(&applied.membership);
            vec![offer.clone()]
        }
    };
    (head.freeze(), parts)
}

/// Decodes a request, with its group and the member that it is for. Returns `None` for bytes that this version does not
/// know. Payloads are slices of `bytes`, and the journal's cache keeps them, so the buffer should hold nothing else.
pub fn decode_request(mut bytes: Bytes) -> Option<(RaftGroupId, MemberId, Request)> {
    let bytes = &mut bytes;
    let kind = get_version_and_kind(bytes)?;
    let group = RaftGroupId(bytes.try_get_u32_le().ok()?);
    let receiver = get_voter(bytes)?;
    let request = match kind {
        PRE_VOTE => Request::PreVote(get_election_request(bytes)?),
        VOTE => Request::Vote(get_election_request(bytes)?),
        APPEND => Request::Append(get_append(bytes)?),
        TRANSFER_LEADERSHIP => {
            let (term_vote, to) = (get_leader(bytes)?, get_voter(bytes)?);
            Request::TransferLeadership(TransferLeadership { term_vote, to, last: get_id(bytes)? })
        }
        INSTALL => {
            let (term_vote, id) = (get_leader(bytes)?, get_known_id(bytes)?);
            let length = bytes.try_get_u32_le().ok()? as usize;
            let applied = Applied { id, membership: split(bytes, length)? };
            Request::Install(Install { term_vote, applied, offer: std::mem::take(bytes) })
        }
        _ => return None,
    };
    bytes.is_empty().then_some((group, receiver, request))
}

/// Encodes a reply.
pub fn encode_reply(reply: &Reply) -> Bytes {
    let mut bytes = BytesMut::with_capacity(HEAD_BYTES);
    bytes.put_u8(VERSION);
    match reply {
        Reply::Vote { term_vote, last, granted } => {
            bytes.put_u8(VOTED);
            put_term_vote(&mut bytes, term_vote);
            put_id(&mut bytes, *last);
            bytes.put_u8(u8::from(*granted));
        }
        Reply::Append(appended) => {
            bytes.put_u8(APPENDED);
            put_appended(&mut bytes, appended);
        }
        Reply::TransferLeadership { accepted } => {
            bytes.put_u8(LEADERSHIP_TRANSFERRED);
            bytes.put_u8(u8::from(*accepted));
        }
        Reply::Install { term_vote, progress } => {
            bytes.put_u8(INSTALLED);
            put_term_vote(&mut bytes, term_vote);
            bytes.put_u8(match progress {
                InstallProgress::Installed => 0,
                InstallProgress::Installing => 1,
                InstallProgress::Failed => 2,
            });
        }
    }
    bytes.freeze()
}

/// Decodes a reply. Returns `None` for bytes that this version does not know.
pub fn decode_reply(mut bytes: Bytes) -> Option<Reply> {
    let bytes = &mut bytes;
    let reply = match get_version_and_kind(bytes)? {
        VOTED => Reply::Vote { term_vote: get_term_vote(bytes)?, last: get_id(bytes)?, granted: get_flag(bytes)? },
        APPENDED => Reply::Append(match bytes.try_get_u8().ok()? {
            0 => Appended::All,
            1 => Appended::UpTo(get_id(bytes)?),
            2 => Appended::Conflict,
            3 => Appended::Superseded(get_term_vote(bytes)?),
            _ => return None,
        }),
        LEADERSHIP_TRANSFERRED => Reply::TransferLeadership { accepted: get_flag(bytes)? },
        INSTALLED => Reply::Install { term_vote: get_term_vote(bytes)?, progress: get_install_progress(bytes)? },
        _ => return None,
    };
    bytes.is_empty().then_some(reply)
}

fn get_install_progress(bytes: &mut Bytes) -> Option<InstallProgress> {
    match bytes.try_get_u8().ok()? {
        0 => Some(InstallProgress::Installed),
        1 => Some(InstallProgress::Installing),
        2 => Some(InstallProgress::Failed),
        _ => None,
    }
}

fn put_append(head: &mut BytesMut, append: &Append) -> Vec<Bytes> {
    let Append { term_vote, incarnation, needed_from, previous, entries, committed } = append;
    put_term_vote(head, term_vote);
    head.put_u64_le(*incarnation);
    head.put_u64_le(*needed_from);
    put_id(head, *previous);
    put_id(head, *committed);
    head.put_u32_le(entries.len() as u32);
    for Entry { id, kind, payload } in entries {
        head.put_u8(*kind);
        head.put_u64_le(id.term);
        head.put_i32_le(id.node);
        head.put_u32_le(payload.len() as u32);
    }
    entries.iter().map(|entry| entry.payload.clone()).filter(|payload| !payload.is_empty()).collect()
}

fn get_append(bytes: &mut Bytes) -> Option<Append> {
    let term_vote = get_leader(bytes)?;
    let incarnation = bytes.try_get_u64_le().ok()?;
    let needed_from = bytes.try_get_u64_le().ok()?;
    let (previous, committed) = (get_id(bytes)?, get_id(bytes)?);
    let count = bytes.try_get_u32_le().ok()? as usize;
    // No memory is reserved for more entries than the bytes can hold.
    let mut heads = split(bytes, count.checked_mul(ENTRY_BYTES)?)?;
    let mut entries = Vec::with_capacity(count);
    let mut before = previous;
    for _ in 0..count {
        let kind = heads.get_u8();
        let (term, node) = (heads.get_u64_le(), heads.get_i32_le());
        let index = before.map_or(Some(0), |before| before.index.checked_add(1))?;
        if term > term_vote.term || before.is_some_and(|before| before.term > term) {
            return None;
        }
        let id = EntryId { term, node, index };
        let length = heads.get_u32_le() as usize;
        entries.push(Entry { id, kind, payload: split(bytes, length)? });
        before = Some(id);
    }
    Some(Append { term_vote, incarnation, needed_from, previous, entries, committed })
}

fn put_election_request(bytes: &mut BytesMut, candidacy: &ElectionRequest) -> Vec<Bytes> {
    put_term_vote(bytes, &candidacy.term_vote);
    put_id(bytes, candidacy.last);
    bytes.put_u8(u8::from(candidacy.transferred));
    Vec::new()
}

fn get_election_request(bytes: &mut Bytes) -> Option<ElectionRequest> {
    let term_vote = get_term_vote(bytes).filter(|term_vote| !term_vote.elected)?;
    Some(ElectionRequest { term_vote, last: get_id(bytes)?, transferred: get_flag(bytes)? })
}

fn put_appended(bytes: &mut BytesMut, appended: &Appended) {
    match appended {
        Appended::All => bytes.put_u8(0),
        Appended::UpTo(last) => {
            bytes.put_u8(1);
            put_id(bytes, *last);
        }
        Appended::Conflict => bytes.put_u8(2),
        Appended::Superseded(term_vote) => {
            bytes.put_u8(3);
            put_term_vote(bytes, term_vote);
        }
    }
}

fn put_term_vote(bytes: &mut BytesMut, term_vote: &TermVote) {
    bytes.put_u8(u8::from(term_vote.elected));
    bytes.put_u64_le(term_vote.term);
    put_voter(bytes, term_vote.candidate);
}

fn get_term_vote(bytes: &mut Bytes) -> Option<TermVote> {
    let elected = get_flag(bytes)?;
    Some(TermVote { elected, term: bytes.try_get_u64_le().ok()?, candidate: get_voter(bytes)? })
}

/// Reads the term_vote of a leader. Returns `None` for a candidate that is not elected.
fn get_leader(bytes: &mut Bytes) -> Option<TermVote> {
    get_term_vote(bytes).filter(|term_vote| term_vote.elected)
}

fn put_voter(bytes: &mut BytesMut, voter: MemberId) {
    bytes.put_i32_le(voter.broker);
    bytes.put_slice(voter.directory.as_bytes());
}

fn get_voter(bytes: &mut Bytes) -> Option<MemberId> {
    let broker = bytes.try_get_i32_le().ok()?;
    let mut directory = [0; 16];
    bytes.try_copy_to_slice(&mut directory).ok()?;
    Some(MemberId { broker, directory: Uuid::from_bytes(directory) })
}

fn put_id(bytes: &mut BytesMut, id: Option<EntryId>) {
    bytes.put_u8(u8::from(id.is_some()));
    put_known_id(bytes, id.unwrap_or_default());
}

fn get_id(bytes: &mut Bytes) -> Option<Option<EntryId>> {
    let known = get_flag(bytes)?;
    let id = get_known_id(bytes)?;
    if known {
        Some(Some(id))
    } else {
        // An absent id has zeros in its place, so that each message has only one valid encoding.
        (id == EntryId::default()).then_some(None)
    }
}

fn put_known_id(bytes: &mut BytesMut, id: EntryId) {
    bytes.put_u64_le(id.term);
    bytes.put_i32_le(id.node);
    bytes.put_u64_le(id.index);
}

fn get_known_id(bytes: &mut Bytes) -> Option<EntryId> {
    let term = bytes.try_get_u64_le().ok()?;
    let node = bytes.try_get_i32_le().ok()?;
    Some(EntryId { term, node, index: bytes.try_get_u64_le().ok()? })
}

fn get_flag(bytes: &mut Bytes) -> Option<bool> {
    match bytes.try_get_u8().ok()? {
        0 => Some(false),
        1 => Some(true),
        _ => None,
    }
}

fn get_version_and_kind(bytes: &mut Bytes) -> Option<u8> {
    let version = bytes.try_get_u8().ok()?;
    let kind = bytes.try_get_u8().ok()?;
    (version == VERSION).then_some(kind)
}

fn split(bytes: &mut Bytes, length: usize) -> Option<Bytes> {
    (length <= bytes.len()).then(|| bytes.split_to(length))
}

//! The table of commands, and their arguments. Errors that Redis has too are in its words.

use std::time::Duration;

use amqp_routing::Name;
use bytes::Bytes;
use push_queue::End;

use crate::error::{Error, Result};
use crate::keys::Database;
use crate::resp::integer;

/// The maximum number of keys for which one client waits. It is a consumer of each.
const MAX_AWAITED_KEYS: usize = 1024;

/// The maximum size of a pattern, which is compared with all keys.
const MAX_PATTERN_BYTES: usize = 256;

/// A valid command.
pub(crate) enum Command {
    Session(SessionCommand),
    Multi,
    Exec,
    Discard,
    Push(Push),
    Pop(Pop),
    List(ListCommand),
}

/// A command that concerns only the connection.
pub(crate) enum SessionCommand {
    Hello { version: Option<i64>, login: Option<Login>, name: Option<Bytes> },
    Auth(Login),
    Quit,
    Ping,
    Echo(Bytes),
    Select(Database),
    Info,
    SetName(Bytes),
    GetName,
    SetInfo(Bytes, Bytes),
    Id,
}

/// A user and a password.
pub(crate) struct Login(pub(crate) Bytes, pub(crate) Bytes);

/// `LPUSH` or `RPUSH`.
pub(crate) struct Push {
    pub(crate) list: Name,
    pub(crate) end: End,
    pub(crate) values: Vec<Bytes>,
}

/// A command that takes values. With a `wait`, it blocks until there is one.
pub(crate) enum Pop {
    Now { list: Name, from: End, count: Option<u64> },
    Blocking { lists: Vec<Name>, from: End, wait: Duration },
    Move { list: Name, from: End, target: Name, to: End, wait: Option<Duration> },
}

/// Any other command that uses lists.
pub(crate) enum ListCommand {
    Length(Name),
    Range(Name, i64, i64),
    Index(Name, i64),
    Remove(Name, i64, Bytes),
    Delete(Vec<Name>),
    Exists(Vec<Name>),
    Type(Name),
    Scan(Scan),
}

/// The arguments of `SCAN`.
pub(crate) struct Scan {
    pub(crate) cursor: u64,
    pub(crate) pattern: Bytes,
    pub(crate) count: usize,
    pub(crate) wants_lists: bool,
}

impl Command {
    /// Parses a request, whose first word is the command's name.
    pub(crate) fn parse(words: &[Bytes], database: &Database) -> Result<Self> {
        use {ListCommand::*, SessionCommand::*};
        let mut buffer = [0; 16]; // longer than any name
        let name = &mut buffer[..words[0].len().min(16)];
        name.copy_from_slice(&words[0][..name.len()]);
        name.make_ascii_lowercase();
        let name = &*name;
        let list = |key: &Bytes| database.name_of(key);
        let lists = |keys: &[Bytes]| keys.iter().map(list).collect::<Result<Vec<Name>>>();
        let end = if matches!(name, [b'l', ..] | [b'b', b'l', ..]) { End::Left } else { End::Right };
        let moving = |key, target, from, to, wait| -> Result<Command> {
            Ok(Command::Pop(Pop::Move { list: list(key)?, from, target: list(target)?, to, wait }))
        };
        Ok(match (name, &words[1..]) {
            (b"lpush" | b"rpush", [key, values @ ..]) if !values.is_empty() => {
                Command::Push(Push { list: list(key)?, end, values: values.to_vec() })
            }
            (b"lpop" | b"rpop", [key, count @ ..]) if count.len() < 2 => {
                Command::Pop(Pop::Now { list: list(key)?, from: end, count: count.first().map(positive).transpose()? })
            }
            (b"blpop" | b"brpop", [keys @ .., _]) if keys.len() > MAX_AWAITED_KEYS => {
                return Err(Error::new(format!("ERR a client may wait for at most {MAX_AWAITED_KEYS} keys")));
            }
            (b"blpop" | b"brpop", [keys @ .., seconds]) if !keys.is_empty() => {
                Command::Pop(Pop::Blocking { lists: lists(keys)?, from: end, wait: timeout(seconds)? })
            }
            (b"rpoplpush", [key, target]) => moving(key, target, End::Right, End::Left, None)?,
            (b"brpoplpush", [key, target, seconds]) => {
                moving(key, target, End::Right, End::Left, Some(timeout(seconds)?))?
            }
            (b"lmove", [key, target, from, to]) => moving(key, target, side(from)?, side(to)?, None)?,
            (b"blmove", [key, target, from, to, seconds]) => {
                moving(key, target, side(from)?, side(to)?, Some(timeout(seconds)?))?
            }
            (b"llen", [key]) => Command::List(Length(list(key)?)),
            (b"lrange", [key, first, last]) => Command::List(Range(list(key)?, number(first)?, number(last)?)),
            (b"lindex", [key, position]) => Command::List(Index(list(key)?, number(position)?)),
            (b"lrem", [key, count, value]) => Command::List(Remove(list(key)?, number(count)?, value.clone())),
            (b"del" | b"unlink", keys @ [_, ..]) => Command::List(Delete(lists(keys)?)),
            (b"exists", keys @ [_, ..]) => Command::List(Exists(lists(keys)?)),
            (b"type", [key]) => Command::List(Type(list(key)?)),
            (b"scan", [cursor, options @ ..]) => Command::List(Scan(scan(cursor, options)?)),
            (b"multi", []) => Command::Multi,
            (b"exec", []) => Command::Exec,
            (b"discard", []) => Command::Discard,
            (b"hello", arguments) => Command::Session(hello(arguments)?),
            (b"auth", [password]) => Command::Session(Auth(Login("default".into(), password.clone()))),
            (b"auth", [user, password]) => Command::Session(Auth(Login(user.clone(), password.clone()))),
            (b"quit", _) => Command::Session(Quit),
            (b"ping", []) => Command::Session(Ping),
            (b"ping" | b"echo", [text]) => Command::Session(Echo(text.clone())),
            (b"select", [index]) => Command::Session(Select(Database::numbered(number(index)?)?)),
            (b"info", _) => Command::Session(Info),
            (b"client", [action, arguments @ ..]) => Command::Session(client(action, arguments)?),
            _ if NAMES.split_whitespace().any(|known| known.as_bytes() == name) => {
                return Err(Error::new(format!("ERR wrong number of arguments for '{}' command", name.escape_ascii())));
            }
            _ => return Err(Error::unknown("command", &words[0])),
        })
    }
}

/// The commands that limit their number of arguments.
const NAMES: &str = "lpush rpush lpop rpop blpop brpop rpoplpush brpoplpush lmove blmove llen lrange lindex lrem del unlink \
                     exists type scan multi exec discard auth ping echo select client";

fn hello(arguments: &[Bytes]) -> Result<SessionCommand> {
    let invalid = || Error::new("ERR Protocol version is not an integer or out of range");
    let version = arguments.first().map(|version| integer(version).ok_or_else(invalid)).transpose()?;
    let mut options = arguments.get(1..).unwrap_or_default();
    let mut login = None;
    let mut name = None;
    while let [option, rest @ ..] = options {
        match (&option.to_ascii_lowercase()[..], rest) {
            (b"auth", [user, password, rest @ ..]) => {
                (login, options) = (Some(Login(user.clone(), password.clone())), rest)
            }
            (b"setname", [given, rest @ ..]) => (name, options) = (Some(given.clone()), rest),
            _ => return Err(Error::syntax()),
        }
    }
    Ok(SessionCommand::Hello { version, login, name })
}

fn client(action: &[u8], arguments: &[Bytes]) -> Result<SessionCommand> {
    Ok(match (&action.to_ascii_lowercase()[..], arguments) {
        (b"setname", [name]) => SessionCommand::SetName(name.clone()),
        (b"getname", []) => SessionCommand::GetName,
        (b"setinfo", [attribute, value]) => SessionCommand::SetInfo(attribute.clone(), value.clone()),
        (b"id", []) => SessionCommand::Id,
        (b"setname" | b"getname" | b"setinfo" | b"id", _) => return Err(Error::syntax()),
        _ => return Err(Error::unknown("subcommand", action)),
    })
}

fn scan(cursor: &[u8], options: &[Bytes]) -> Result<Scan> {
    let cursor = std::str::from_utf8(cursor).ok().and_then(|cursor| cursor.parse().ok());
    let cursor = cursor.ok_or_else(|| Error::new("ERR invalid cursor"))?;
    let mut scan = Scan { cursor, pattern: "*".into(), count: 10, wants_lists: true };
    for pair in options.chunks(2) {
        match (&pair[0].to_ascii_lowercase()[..], &pair[1..]) {
            (b"match", [pattern]) if pattern.len() > MAX_PATTERN_BYTES => {
                return Err(Error::new(format!("ERR a pattern may have at most {MAX_PATTERN_BYTES} bytes")));
            }
            (b"match", [pattern]) => scan.pattern = pattern.clone(),
            (b"count", [count]) if number(count)? > 0 => scan.count = number(count)? as usize,
            (b"type", [kind]) => scan.wants_lists = kind.eq_ignore_ascii_case(b"list"),
            _ => return Err(Error::syntax()),
        }
    }
    Ok(scan)
}

fn number(text: &[u8]) -> Result<i64> {
    integer(text).ok_or_else(|| Error::new("ERR value is not an integer or out of range"))
}

fn positive(text: &Bytes) -> Result<u64> {
    let count = integer(text).and_then(|count| count.try_into().ok());
    count.ok_or_else(|| Error::new("ERR value is out of range, must be positive"))
}

fn side(text: &[u8]) -> Result<End> {
    let is_named = |end: &End| text.eq_ignore_ascii_case(end.name().as_bytes());
    [End::Left, End::Right].into_iter().find(is_named).ok_or_else(Error::syntax)
}

/// Parses seconds, where 0 means no limit.
fn timeout(text: &[u8]) -> Result<Duration> {
    let seconds = std::str::from_utf8(text).ok().and_then(|text| text.parse().ok()).filter(|it: &f64| !it.is_nan());
    match seconds.ok_or_else(|| Error::new("ERR timeout is not a float or out of range"))? {
        0.0 => Ok(Duration::MAX),
        ..0.0 => Err(Error::new("ERR timeout is negative")),
        seconds => Duration::try_from_secs_f64(seconds).map_err(|_| Error::new("ERR timeout is out of range")),
    }
}

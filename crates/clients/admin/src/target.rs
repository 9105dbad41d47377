//! Parses a position in a partition: `start`, `end`, an offset or a time.

use std::collections::BTreeMap;

use client::{Client, ClientError, OffsetAt, Topic};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use model::{Clock, SystemClock};

use crate::time::{TIME_FORMS, looks_like_time, parse_digits, parse_moment, print_moment};

/// Timestamps below this are in January 1970. Only test data has them.
const EARLY_MS: i64 = 1_000_000_000;

/// The offset that the user asked for, in one partition or several.
#[derive(Clone, Copy)]
pub enum Target {
    /// The start, the end or a time. The broker looks up the offset in each partition.
    Lookup(OffsetAt),
    /// The same offset in each partition.
    Offset(i64),
}

/// Parses `start`, `end`, an offset, or a time. A time without a zone is in this machine's zone.
pub fn parse_target(text: &str) -> Result<Target, String> {
    parse_target_in(text, &TimeZone::system())
}

/// Like [`parse_target`], with another default time zone.
pub fn parse_target_in(text: &str, zone: &TimeZone) -> Result<Target, String> {
    match text {
        // The numbers are those of Kafka's protocol and tools.
        "start" | "earliest" | "-2" => Ok(Target::Lookup(OffsetAt::Start)),
        "end" | "latest" | "-1" => Ok(Target::Lookup(OffsetAt::End)),
        _ if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) => {
            text.parse().map(Target::Offset).map_err(|_| format!("{text} is too large for an offset"))
        }
        _ => match parse_moment(text, SystemClock.now_ms(), zone) {
            Ok(ms) => Ok(Target::Lookup(OffsetAt::Timestamp(ms))),
            // The text is a local time that needs a UTC offset.
            Err(err) if text.parse::<DateTime>().is_ok() => Err(err),
            Err(_) => Err(format!("'{text}' is not a time or an offset: use start, end, 4711, {TIME_FORMS}")),
        },
    }
}

/// Checks a typed offset against the end offsets of the partitions that it is for.
///
/// # Errors
/// Fails if no partition has reached the offset, and it looks like a time. Treating it as the end would hide the mistake.
pub fn check_offset(offset: i64, ends: impl IntoIterator<Item = i64>) -> Result<(), String> {
    let end = ends.into_iter().max().unwrap_or(0);
    if offset <= end || !looks_like_time(offset) {
        return Ok(());
    }
    Err(format!(
        "{offset} is ambiguous: it looks like a time, and as an offset it is beyond the end ({end}); use start, end, an \
         offset, or a time such as {TIME_FORMS}"
    ))
}

/// A time that the user has typed where no offset is accepted.
#[derive(Clone, Copy)]
pub struct TypedTime {
    ms: i64,
    /// True for a small number without `@`, which may have been meant as an offset.
    may_be_offset: bool,
}

impl TypedTime {
    /// Parses a time, with this machine's clock and time zone.
    pub fn parse(text: &str) -> Result<TypedTime, String> {
        let ms = match text {
            "-1" => -1, // the end, in Kafka's protocol
            "-2" => -2, // the start
            _ => parse_moment(text, SystemClock.now_ms(), &TimeZone::system())?,
        };
        Ok(TypedTime { ms, may_be_offset: parse_digits(text).is_some_and(|ms| (1..EARLY_MS).contains(&ms)) })
    }

    /// Returns the offset of the first record at or after this time, for each partition that has one.
    ///
    /// # Errors
    /// Returns the cluster's error. Also fails for a small number, if all records are decades newer.
    pub async fn offsets(
        self,
        client: &Client,
        topic: &Topic,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let at = |ms| client.list_offsets(topic, partitions, OffsetAt::Timestamp(ms));
        let found = at(self.ms).await?;
        if self.may_be_offset && !found.is_empty() && at(0).await? == at(EARLY_MS).await? {
            let (ms, time) = (self.ms, print_moment(self.ms));
            return Err(ClientError::Invalid(format!(
                "{ms} is ambiguous: it looks like an offset, and as a time it is {time}; use --offset and --count, or a \
                 time such as {TIME_FORMS}"
            )));
        }
        Ok(found)
    }
}

//! Receipt handles. Clients keep them across upgrades, so their format can't change.

use push_queue::{QueueId, Receipt};

use crate::error::{Error, Kind, Result};

pub(super) fn encode(queue: QueueId, Receipt { offset, secret, number }: Receipt) -> String {
    format!("{:x}-{offset:x}-{number:x}-{secret:016x}", queue.0)
}

pub(super) fn decode(queue: QueueId, handle: &str) -> Result<Receipt> {
    let mut parts = handle.split('-').skip(1).map(|part| u64::from_str_radix(part, 16).ok());
    let mut parse = || {
        Some(Receipt {
            offset: parts.next()??.try_into().ok()?,
            number: parts.next()??.try_into().ok()?,
            secret: parts.next()??,
        })
    };
    parse().filter(|receipt| encode(queue, *receipt) == handle).ok_or_else(invalid)
}

pub(super) fn invalid() -> Error {
    Kind::ReceiptHandleIsInvalid.because("The input receipt handle is invalid.")
}

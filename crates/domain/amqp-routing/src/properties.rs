//! The properties of a message. Encoding what was decoded gives the same bytes.

use bytes::BufMut;

use crate::table::{Fields, MalformedTable};

/// The reason why properties can't be decoded.
#[derive(Debug, thiserror::Error)]
pub enum MalformedProperties {
    /// The last property is incomplete.
    #[error("a frame ends in the middle of a field")]
    Truncated,
    /// The headers are malformed.
    #[error(transparent)]
    Headers(#[from] MalformedTable),
}

/// The properties, in their order on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are AMQP's")]
pub enum Property {
    ContentType,
    ContentEncoding,
    Headers,
    DeliveryMode,
    Priority,
    CorrelationId,
    ReplyTo,
    Expiration,
    MessageId,
    Timestamp,
    Type,
    UserId,
    AppId,
}

/// The number of properties, including an obsolete last one.
const COUNT: usize = 14;

const HEADERS: usize = Property::Headers as usize;

/// The properties of a message, each without its length prefix.
#[derive(Clone, Copy, Default)]
pub struct Properties<'a> {
    values: [Option<&'a [u8]>; COUNT],
    headers: Fields<'a>,
}

impl<'a> Properties<'a> {
    /// Decodes the flags and the properties of a header frame.
    pub fn decode(mut encoded: &'a [u8]) -> Result<Self, MalformedProperties> {
        let mut take = |count: usize| encoded.split_off(..count).ok_or(MalformedProperties::Truncated);
        let number = |bytes: &[u8]| bytes.iter().fold(0, |high, byte| high << 8 | usize::from(*byte));
        let flags = number(take(2)?);
        let mut properties = Properties::default();
        for index in (0..COUNT).filter(|index| flags & usize::from(flag(*index)) != 0) {
            let size = match fixed_size(index) {
                Some(size) => size,
                None if index == HEADERS => number(take(4)?),
                None => number(take(1)?),
            };
            properties.values[index] = Some(take(size)?);
        }
        properties.headers = Fields::parse(properties.values[HEADERS].unwrap_or_default())?;
        Ok(properties)
    }

    /// Encodes the flags and the properties.
    pub fn encode(&self) -> Vec<u8> {
        let present = || self.values.iter().enumerate().filter_map(|(index, value)| Some((index, (*value)?)));
        let mut encoded = Vec::with_capacity(2 + present().map(|(_, value)| 4 + value.len()).sum::<usize>());
        encoded.put_u16(present().map(|(index, _)| flag(index)).sum());
        for (index, value) in present() {
            match fixed_size(index) {
                Some(_) => {}
                None if index == HEADERS => encoded.put_u32(value.len() as u32),
                None => encoded.put_u8(value.len() as u8),
            }
            encoded.put_slice(value);
        }
        encoded
    }

    /// Returns a property.
    pub fn get(&self, property: Property) -> Option<&'a [u8]> {
        self.values[property as usize]
    }

    /// Sets a property other than the headers. A value of the wrong size removes it.
    pub fn set(&mut self, property: Property, value: Option<&'a [u8]>) {
        let index = property as usize;
        let fits = |value: &&[u8]| fixed_size(index).map_or(value.len() <= 255, |size| value.len() == size);
        self.values[index] = value.filter(fits);
    }

    /// Returns the headers, which may be none.
    pub fn headers(&self) -> Fields<'a> {
        self.headers
    }

    /// Replaces the headers.
    pub fn set_headers(&mut self, headers: Fields<'a>) {
        (self.values[HEADERS], self.headers) = (Some(headers.encoded()), headers);
    }
}

fn flag(index: usize) -> u16 {
    0x8000 >> index
}

fn fixed_size(index: usize) -> Option<usize> {
    let sizes = [(Property::DeliveryMode, 1), (Property::Priority, 1), (Property::Timestamp, 8)];
    sizes.into_iter().find(|(property, _)| *property as usize == index).map(|(_, size)| size)
}

//! The properties of a message. Encoding what was decoded gives the same bytes.

use amqp_routing::Fields;
use bytes::BufMut;

use super::frame::Reader;
use crate::exception::Exception;

/// The properties, in their order on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Property {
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
pub(crate) struct Properties<'a> {
    values: [Option<&'a [u8]>; COUNT],
    headers: Fields<'a>,
}

impl<'a> Properties<'a> {
    /// Decodes the flags and the properties of a header frame.
    pub(crate) fn decode(encoded: &'a [u8]) -> Result<Self, Exception> {
        let (mut from, mut properties) = (Reader(encoded), Properties::default());
        let flags = from.u16()?;
        for at in (0..COUNT).filter(|at| flags & flag(*at) != 0) {
            properties.values[at] = Some(match fixed_size(at) {
                Some(size) => from.bytes(size)?,
                None if at == HEADERS => from.long_bytes()?,
                None => from.short_bytes()?,
            });
        }
        properties.headers = Fields::parse(properties.values[HEADERS].unwrap_or_default())?;
        Ok(properties)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let present = || self.values.iter().enumerate().filter_map(|(at, value)| Some((at, (*value)?)));
        let mut encoded = Vec::with_capacity(2 + present().map(|(_, value)| 4 + value.len()).sum::<usize>());
        encoded.put_u16(present().map(|(at, _)| flag(at)).sum());
        for (at, value) in present() {
            match fixed_size(at) {
                Some(_) => {}
                None if at == HEADERS => encoded.put_u32(value.len() as u32),
                None => encoded.put_u8(value.len() as u8),
            }
            encoded.put_slice(value);
        }
        encoded
    }

    pub(crate) fn get(&self, property: Property) -> Option<&'a [u8]> {
        self.values[property as usize]
    }

    /// Sets a property other than the headers. A value of the wrong size removes it.
    pub(crate) fn set(&mut self, property: Property, value: Option<&'a [u8]>) {
        let at = property as usize;
        let fits = |value: &&[u8]| fixed_size(at).map_or(value.len() <= 255, |size| value.len() == size);
        self.values[at] = value.filter(fits);
    }

    /// Returns the headers, which may be none.
    pub(crate) fn headers(&self) -> Fields<'a> {
        self.headers
    }

    pub(crate) fn set_headers(&mut self, headers: Fields<'a>) {
        (self.values[HEADERS], self.headers) = (Some(headers.encoded()), headers);
    }
}

fn flag(at: usize) -> u16 {
    0x8000 >> at
}

fn fixed_size(at: usize) -> Option<usize> {
    let sizes = [(Property::DeliveryMode, 1), (Property::Priority, 1), (Property::Timestamp, 8)];
    sizes.into_iter().find(|(property, _)| *property as usize == at).map(|(_, size)| size)
}

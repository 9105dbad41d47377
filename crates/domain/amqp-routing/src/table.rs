//! Field tables, with RabbitMQ's type letters. A table stays in its encoded form, so it is passed on byte for byte.

use bytes::{BufMut, Bytes};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_bytes::ByteBuf;

/// The maximum nesting of tables and arrays. `x-death` needs 3 levels.
const MAX_DEPTH: usize = 32;

/// A valid table, without its length prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Table(Bytes);

/// An iterator over the fields of a valid table.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Fields<'a>(&'a [u8]);

/// An iterator over the values of a valid array.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Values<'a>(&'a [u8]);

/// A field of a table.
#[derive(Clone, Copy, Debug)]
pub struct Field<'a> {
    /// The name.
    pub name: &'a [u8],
    /// The value.
    pub value: Value<'a>,
    encoded: &'a [u8],
}

/// A value. Integers of all widths compare equal, as in RabbitMQ.
#[derive(Clone, Copy, Debug, PartialEq)]
#[expect(missing_docs, reason = "the names are AMQP's")]
pub enum Value<'a> {
    Void,
    Bool(bool),
    Int(i64),
    Float(f64),
    /// The number of decimal places, and the digits.
    Decimal(u8, i32),
    /// Seconds since 1970.
    Timestamp(u64),
    Text(&'a [u8]),
    Binary(&'a [u8]),
    Array(Values<'a>),
    Table(Fields<'a>),
}

/// The error for bytes that are not a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a field table is truncated, has an unknown type, or is nested more than {MAX_DEPTH} levels deep")]
pub struct MalformedTable;

impl Table {
    /// The table without fields.
    pub const EMPTY: Table = Table(Bytes::new());

    /// Returns the fields.
    pub fn fields(&self) -> Fields<'_> {
        Fields(&self.0)
    }

    /// Returns the table with its fields sorted by name, so that their order does not affect comparisons.
    #[must_use]
    pub fn sorted(&self) -> Table {
        let mut fields: Vec<Field<'_>> = self.fields().collect();
        fields.sort_by_key(|field| field.name);
        fields.into_iter().fold(TableBuilder::default(), TableBuilder::copy).build()
    }
}

impl<'a> Fields<'a> {
    /// Checks an encoded table, without its length prefix.
    pub fn parse(encoded: &'a [u8]) -> Result<Self, MalformedTable> {
        is_valid(Value::Table(Fields(encoded)), MAX_DEPTH).then_some(Fields(encoded)).ok_or(MalformedTable)
    }

    /// Returns the value of the first field with this name.
    pub fn get(mut self, name: &str) -> Option<Value<'a>> {
        self.find(|field| field.name == name.as_bytes()).map(|field| field.value)
    }

    /// Returns the encoded fields.
    pub fn encoded(self) -> &'a [u8] {
        self.0
    }

    /// Copies the fields.
    pub fn to_table(self) -> Table {
        Table(Bytes::copy_from_slice(self.0))
    }
}

impl<'a> Value<'a> {
    /// Returns the value if it is a string in UTF-8.
    pub fn as_str(self) -> Option<&'a str> {
        let Value::Text(text) = self else { return None };
        std::str::from_utf8(text).ok()
    }
}

fn is_valid(value: Value<'_>, depth: usize) -> bool {
    match value {
        Value::Table(mut fields) => depth > 0 && fields.all(|it| is_valid(it.value, depth - 1)) && fields.0.is_empty(),
        Value::Array(mut values) => depth > 0 && values.all(|it| is_valid(it, depth - 1)) && values.0.is_empty(),
        _ => true,
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = Field<'a>;

    fn next(&mut self) -> Option<Field<'a>> {
        let (length, rest) = self.0.split_first()?;
        let (name, rest) = rest.split_at_checked(usize::from(*length))?;
        let mut values = Values(rest);
        let value = values.next()?;
        let encoded = &self.0[..self.0.len() - values.0.len()];
        self.0 = values.0;
        Some(Field { name, value, encoded })
    }
}

impl<'a> Iterator for Values<'a> {
    type Item = Value<'a>;

    fn next(&mut self) -> Option<Value<'a>> {
        fn fixed<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
            rest.split_off(..N)?.try_into().ok()
        }
        fn sized<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
            let length = u32::from_be_bytes(fixed(rest)?);
            rest.split_off(..length as usize)
        }
        let (letter, mut after) = self.0.split_first()?;
        let rest = &mut after;
        let value = match letter {
            b'V' => Value::Void,
            b't' => Value::Bool(fixed(rest)? != [0]),
            b'b' => Value::Int(i8::from_be_bytes(fixed(rest)?).into()),
            b'B' => Value::Int(u8::from_be_bytes(fixed(rest)?).into()),
            b's' | b'U' => Value::Int(i16::from_be_bytes(fixed(rest)?).into()),
            b'u' => Value::Int(u16::from_be_bytes(fixed(rest)?).into()),
            b'I' => Value::Int(i32::from_be_bytes(fixed(rest)?).into()),
            b'i' => Value::Int(u32::from_be_bytes(fixed(rest)?).into()),
            b'l' | b'L' => Value::Int(i64::from_be_bytes(fixed(rest)?)),
            b'f' => Value::Float(f32::from_be_bytes(fixed(rest)?).into()),
            b'd' => Value::Float(f64::from_be_bytes(fixed(rest)?)),
            b'D' => Value::Decimal(u8::from_be_bytes(fixed(rest)?), i32::from_be_bytes(fixed(rest)?)),
            b'T' => Value::Timestamp(u64::from_be_bytes(fixed(rest)?)),
            b'S' => Value::Text(sized(rest)?),
            b'x' => Value::Binary(sized(rest)?),
            b'A' => Value::Array(Values(sized(rest)?)),
            b'F' => Value::Table(Fields(sized(rest)?)),
            _ => return None,
        };
        self.0 = after;
        Some(value)
    }
}

/// Builds a table.
#[derive(Default)]
#[must_use]
pub struct TableBuilder(Vec<u8>);

impl TableBuilder {
    /// Adds a field. A name is cut off after 255 bytes.
    pub fn put(mut self, name: impl AsRef<[u8]>, value: Value<'_>) -> Self {
        let name = name.as_ref();
        let length = u8::try_from(name.len()).unwrap_or(u8::MAX);
        self.0.put_u8(length);
        self.0.put_slice(&name[..usize::from(length)]);
        put_value(&mut self.0, value);
        self
    }

    /// Adds a string.
    pub fn text(self, name: &str, text: &str) -> Self {
        self.put(name, Value::Text(text.as_bytes()))
    }

    /// Adds an array.
    pub fn array<'a>(self, name: &str, values: impl IntoIterator<Item = Value<'a>>) -> Self {
        let mut encoded = Vec::new();
        values.into_iter().for_each(|value| put_value(&mut encoded, value));
        self.put(name, Value::Array(Values(&encoded)))
    }

    /// Adds a field of another table, byte for byte.
    pub fn copy(mut self, field: Field<'_>) -> Self {
        self.0.put_slice(field.encoded);
        self
    }

    /// Returns the table.
    pub fn build(self) -> Table {
        Table(self.0.into())
    }
}

fn put_value(to: &mut Vec<u8>, value: Value<'_>) {
    let mut put = |letter: u8, first: &[u8], second: &[u8]| to.extend([&[letter], first, second].into_iter().flatten());
    let length = |content: &[u8]| (content.len() as u32).to_be_bytes();
    match value {
        Value::Void => put(b'V', &[], &[]),
        Value::Bool(value) => put(b't', &[u8::from(value)], &[]),
        Value::Int(value) => put(b'l', &value.to_be_bytes(), &[]),
        Value::Float(value) => put(b'd', &value.to_be_bytes(), &[]),
        Value::Decimal(places, digits) => put(b'D', &[places], &digits.to_be_bytes()),
        Value::Timestamp(seconds) => put(b'T', &seconds.to_be_bytes(), &[]),
        Value::Text(content) => put(b'S', &length(content), content),
        Value::Binary(content) => put(b'x', &length(content), content),
        Value::Array(Values(content)) => put(b'A', &length(content), content),
        Value::Table(Fields(content)) => put(b'F', &length(content), content),
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Table {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Fields::parse(&ByteBuf::deserialize(from)?).map_err(de::Error::custom)?.to_table())
    }
}

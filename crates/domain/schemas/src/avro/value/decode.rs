//! Decodes Avro's binary encoding to JSON.

use super::binary::{Reader, to_latin1};
use super::encode::Encoder;
use super::{Logical, MAX_DEPTH, MAX_STEPS, MAX_VALUES};
use crate::avro::{Avro, Body, Kind, Type};
use crate::json::Json;
use crate::numeric::{self, Float};

type Result<T> = std::result::Result<T, &'static str>;

pub(super) fn decode(avro: &Avro, bytes: &[u8]) -> std::result::Result<Json, String> {
    // Encoding the result repeats the attempts of this encoder, and needs up to two more steps per value.
    let encoder = Encoder::new(avro, MAX_STEPS - 2 * MAX_VALUES);
    let mut decoder = Decoder { avro, reader: Reader(bytes), remaining_values: MAX_VALUES, encoder };
    let value = decoder.value(&avro.root, MAX_DEPTH)?;
    match decoder.reader.0.len() {
        0 => Ok(value),
        more => Err(format!("{more} bytes are left after the value")),
    }
}

struct Decoder<'a> {
    avro: &'a Avro,
    reader: Reader<'a>,
    remaining_values: usize,
    /// Finds the union values that need the name of their branch.
    encoder: Encoder<'a>,
}

impl Decoder<'_> {
    fn value(&mut self, kind: &Type, depth: usize) -> Result<Json> {
        let depth = depth.checked_sub(1).ok_or("the value is nested too deeply")?;
        self.remaining_values = self.remaining_values.checked_sub(1).ok_or("the value has too many parts")?;
        Ok(match &kind.kind {
            Kind::Null => Json::Null,
            Kind::Boolean => Json::Bool(self.reader.take(1)?[0] != 0),
            Kind::Int => Json::from(i64::from(self.reader.int()?)),
            Kind::Long => Json::from(self.reader.long()?),
            Kind::Float => float(f32::from_le_bytes(self.reader.take(4)?.try_into().unwrap_or_default())),
            Kind::Double => float(f64::from_le_bytes(self.reader.take(8)?.try_into().unwrap_or_default())),
            Kind::Bytes => bytes(kind, self.reader.bytes()?),
            Kind::String => Json::from(self.reader.string()?),
            Kind::Array(items) => Json::Array(self.blocks(|it| it.value(items, depth))?),
            Kind::Map(values) => {
                Json::Object(self.blocks(|it| Ok((it.reader.string()?.to_owned(), it.value(values, depth)?)))?)
            }
            Kind::Union(branches) => self.union(branches, depth)?,
            Kind::Named(index) => match &self.avro.named[*index].body {
                Body::Record { fields, .. } => {
                    let fields = fields.iter().map(|field| Ok((field.name.clone(), self.value(&field.kind, depth)?)));
                    Json::Object(fields.collect::<Result<_>>()?)
                }
                Body::Enum { symbols, .. } => {
                    Json::from(symbols.get(self.reader.length()?).ok_or("an enum has no such symbol")?.as_str())
                }
                Body::Fixed { size } => bytes(kind, self.reader.take(usize::try_from(*size).unwrap_or(usize::MAX))?),
            },
        })
    }

    fn union(&mut self, branches: &[Type], depth: usize) -> Result<Json> {
        let branch = self.reader.length()?;
        let kind = branches.get(branch).ok_or("a union has no such type")?;
        let value = self.value(kind, depth)?;
        if value != Json::Null && self.encoder.is_ambiguous(branches, branch, &value, depth) {
            return Ok(Json::Object(vec![(self.avro.name_of(kind), value)]));
        }
        Ok(value)
    }

    /// Reads the blocks of an array or a map.
    fn blocks<T>(&mut self, read: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.reader.long()?;
            if count == 0 {
                return Ok(items);
            }
            if count < 0 {
                self.reader.long()?; // the size in bytes, for readers that skip the block
            }
            for _ in 0..count.unsigned_abs() {
                items.push(read(self)?);
            }
        }
    }
}

fn float<F: Float>(value: F) -> Json {
    numeric::shortest(value).map_or_else(|| Json::from(value.into().to_string()), Json::Number)
}

fn bytes(kind: &Type, bytes: &[u8]) -> Json {
    match kind.logical {
        Some(Logical::Binary(logical)) => logical.to_json(bytes),
        _ => to_latin1(bytes),
    }
}

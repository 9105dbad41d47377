//! Reads the data points in the metrics that a client pushes (KIP-714). The payload is OpenTelemetry's protocol
//! buffers message `MetricsData`.
//!
//! Clients push gauges and sums. Other kinds of metrics are skipped.

use std::fmt;

/// The field numbers in OpenTelemetry's protocol. The name of each begins with the message that has the field.
const METRICS_DATA_RESOURCES: u32 = 1;
const RESOURCE_SCOPES: u32 = 2;
const SCOPE_METRICS: u32 = 2;
const METRIC_NAME: u32 = 1;
const METRIC_GAUGE: u32 = 5;
const METRIC_SUM: u32 = 7;
const GAUGE_OR_SUM_POINTS: u32 = 1;
const POINT_DOUBLE: u32 = 4;
const POINT_INT: u32 = 6;
const POINT_ATTRIBUTES: u32 = 7;
const ATTRIBUTE_KEY: u32 = 1;
const ATTRIBUTE_VALUE: u32 = 2;
const ANY_VALUE_STRING: u32 = 1;
const ANY_VALUE_INT: u32 = 3;

/// A data point: one value that a client measured.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Point<'a> {
    /// The metric's name, such as `org.apache.kafka.producer.record.send.rate`.
    name: &'a str,
    value: PointValue,
    /// The fields of the data point, which include its attributes.
    fields: Fields<'a>,
}

/// The value of a data point.
#[derive(Clone, Copy, PartialEq, Debug)]
enum PointValue {
    Double(f64),
    Int(i64),
}

/// The bytes are not a protocol buffers message, or not `MetricsData`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("it is not OpenTelemetry's MetricsData")]
pub(crate) struct Malformed;

/// Calls `visit` for each data point of a `MetricsData`.
pub(crate) fn visit<'a>(metrics: &'a [u8], mut visit: impl FnMut(Point<'a>)) -> Result<(), Malformed> {
    for resource in Fields(metrics).messages(METRICS_DATA_RESOURCES) {
        for scope in resource?.messages(RESOURCE_SCOPES) {
            for metric in scope?.messages(SCOPE_METRICS) {
                visit_metric(metric?, &mut visit)?;
            }
        }
    }
    Ok(())
}

fn visit_metric<'a>(metric: Fields<'a>, visit: &mut impl FnMut(Point<'a>)) -> Result<(), Malformed> {
    let name = metric.text(METRIC_NAME)?.unwrap_or_default();
    for data in metric.messages(METRIC_GAUGE).chain(metric.messages(METRIC_SUM)) {
        for fields in data?.messages(GAUGE_OR_SUM_POINTS) {
            let fields = fields?;
            for field in fields {
                let value = match field? {
                    (POINT_DOUBLE, Value::Fixed64(bits)) => PointValue::Double(f64::from_bits(bits)),
                    (POINT_INT, Value::Fixed64(bits)) => PointValue::Int(bits.cast_signed()),
                    _ => continue,
                };
                visit(Point { name, value, fields });
            }
        }
    }
    Ok(())
}

impl<'a> Point<'a> {
    /// Returns the metric's name.
    pub(crate) fn name(&self) -> &'a str {
        self.name
    }

    /// Returns the attributes as text, without malformed ones.
    pub(crate) fn attributes(&self) -> Vec<(String, String)> {
        let attribute = |attribute: Result<Fields<'_>, Malformed>| {
            let attribute = attribute.ok()?;
            let value = AnyValue(attribute.messages(ATTRIBUTE_VALUE).next()?.ok()?);
            Some((attribute.text(ATTRIBUTE_KEY).ok()??.to_owned(), value.to_string()))
        };
        self.fields.messages(POINT_ATTRIBUTES).filter_map(attribute).collect()
    }

    /// Returns the value.
    pub(crate) fn value(&self) -> f64 {
        match self.value {
            PointValue::Double(value) => value,
            PointValue::Int(value) => value as f64,
        }
    }
}

/// Writes the point as `name{key=value,...}=5`. Text from the client is escaped, so that a point stays on one line.
impl fmt::Display for Point<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.name.escape_debug())?;
        let mut before = '{';
        for (key, value) in self.attributes() {
            write!(f, "{before}{}={value}", key.escape_debug())?;
            before = ',';
        }
        if before == ',' {
            f.write_str("}")?;
        }
        match self.value {
            PointValue::Double(value) => write!(f, "={value}"),
            PointValue::Int(value) => write!(f, "={value}"),
        }
    }
}

/// The value of an attribute. Strings and integers are shown. Any other value is shown as an empty text.
struct AnyValue<'a>(Fields<'a>);

impl fmt::Display for AnyValue<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for field in self.0 {
            match field {
                Ok((ANY_VALUE_STRING, Value::Bytes(text))) => {
                    write!(f, "{}", String::from_utf8_lossy(text).escape_debug())?
                }
                Ok((ANY_VALUE_INT, Value::Varint(number))) => write!(f, "{}", number.cast_signed())?,
                _ => {}
            }
        }
        Ok(())
    }
}

/// The fields of a protocol buffers message, in their order.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Fields<'a>(&'a [u8]);

/// The value of a field, by its wire type.
#[derive(Clone, Copy)]
enum Value<'a> {
    Varint(u64),
    Fixed32,
    Fixed64(u64),
    Bytes(&'a [u8]),
}

impl<'a> Fields<'a> {
    /// Returns the messages in all fields with this number.
    fn messages(self, number: u32) -> impl Iterator<Item = Result<Fields<'a>, Malformed>> {
        self.filter_map(move |field| match field {
            Ok((field_number, Value::Bytes(bytes))) if field_number == number => Some(Ok(Fields(bytes))),
            Ok(_) => None,
            Err(malformed) => Some(Err(malformed)),
        })
    }

    /// Returns the text in the first field with this number.
    fn text(self, number: u32) -> Result<Option<&'a str>, Malformed> {
        let bytes = self.messages(number).next().transpose()?;
        bytes.map(|Fields(bytes)| std::str::from_utf8(bytes).map_err(|_| Malformed)).transpose()
    }

    fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        // Each byte has 7 bits of the value, so 64 bits take at most 10 bytes.
        for place in 0..10 {
            let (byte, rest) = self.0.split_first()?;
            self.0 = rest;
            value |= u64::from(byte & 0x7f) << (7 * place);
            if *byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    fn take_bytes(&mut self, length: u64) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(usize::try_from(length).ok()?)?;
        self.0 = rest;
        Some(taken)
    }

    fn next_field(&mut self) -> Option<(u32, Value<'a>)> {
        let key = self.varint()?; // the field's number, and the wire type in the lowest three bits
        let value = match key & 7 {
            0 => Value::Varint(self.varint()?),
            1 => Value::Fixed64(u64::from_le_bytes(self.take_bytes(8)?.try_into().ok()?)),
            2 => {
                let length = self.varint()?;
                Value::Bytes(self.take_bytes(length)?)
            }
            5 => self.take_bytes(4).map(|_| Value::Fixed32)?,
            _ => return None,
        };
        Some((u32::try_from(key >> 3).ok()?, value))
    }
}

/// Iterates over the fields. The iterator ends after an error.
impl<'a> Iterator for Fields<'a> {
    type Item = Result<(u32, Value<'a>), Malformed>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let field = self.next_field();
        if field.is_none() {
            self.0 = &[];
        }
        Some(field.ok_or(Malformed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(number: u8, content: &[u8]) -> Vec<u8> {
        [&[number << 3 | 2, u8::try_from(content.len()).unwrap()], content].concat()
    }

    fn data(kind: u8, name: &str, points: &[Vec<u8>]) -> Vec<u8> {
        let points: Vec<u8> = points.iter().flat_map(|point| message(1, point)).collect();
        let metric = [message(1, name.as_bytes()), message(kind, &points)].concat();
        message(1, &message(2, &message(2, &metric)))
    }

    fn shown(metrics: &[u8]) -> Result<Vec<String>, Malformed> {
        let mut shown = Vec::new();
        visit(metrics, |point| shown.push(point.to_string())).map(|()| shown)
    }

    #[test]
    fn gauges_and_sums_are_shown_with_their_attributes() {
        let double = [&[4 << 3 | 1][..], &2.5_f64.to_le_bytes()].concat();
        let int = [&[6 << 3 | 1][..], &(-7_i64).to_le_bytes()].concat();
        let attribute = |key: &str, value: &str| {
            message(7, &[message(1, key.as_bytes()), message(2, &message(1, value.as_bytes()))].concat())
        };
        let node = message(7, &[message(1, b"node"), message(2, &[3 << 3, 12])].concat());
        let named = [attribute("topic", "a"), attribute("b", "two\nlines"), node, double.clone()].concat();
        let metrics = [data(5, "some.rate", &[double, named]), data(7, "some.total", &[int])].concat();
        let wanted = ["some.rate=2.5", "some.rate{topic=a,b=two\\nlines,node=12}=2.5", "some.total=-7"];
        assert_eq!(shown(&metrics).unwrap(), wanted);
        assert_eq!(shown(&data(9, "a.histogram", &[vec![]])).unwrap(), [""; 0]);
        assert_eq!(shown(b"no metrics"), Err(Malformed));
        assert_eq!(shown(&metrics[..metrics.len() - 1]), Err(Malformed));
    }

    #[test]
    fn corrupt_bytes_are_read_or_rejected() {
        let point = [&[4 << 3 | 1][..], &2.5_f64.to_le_bytes()].concat();
        let metrics = data(5, "some.rate", &[point.clone(), point]);
        for at in 0..metrics.len() {
            for bit in 0..8 {
                let mut corrupt = metrics.clone();
                corrupt[at] ^= 1 << bit;
                drop((shown(&corrupt), shown(&corrupt[..at])));
            }
        }
    }
}

//! Reads the data points in the metrics that a client pushes (KIP-714). The payload is OpenTelemetry's protocol
//! buffers message `MetricsData`.
//!
//! Clients push gauges and sums. Other kinds of metrics are skipped.
//!
//! Repeated fields are read one entry at a time, by [`entries`]. An empty entry has two bytes, so a decoded list could
//! take dozens of times the size of the push.

use std::{fmt, iter};

use prost::encoding::{DecodeContext, WireType, decode_key, skip_field};
use prost::{DecodeError, Message, Oneof, decode_length_delimiter};

/// The numbers of the fields that lead to the data points and their attributes. The name of each begins with the
/// message that has the field.
const METRICS_DATA_RESOURCES: u32 = 1;
const RESOURCE_SCOPES: u32 = 2;
const SCOPE_METRICS: u32 = 2;
const METRIC_GAUGE: u32 = 5;
const METRIC_SUM: u32 = 7;
const GAUGE_OR_SUM_POINTS: u32 = 1;
const POINT_ATTRIBUTES: u32 = 7;

#[derive(Message)]
struct Metric {
    #[prost(string, tag = 1)]
    name: String,
}

#[derive(Message)]
struct NumberDataPoint {
    #[prost(oneof = "PointValue", tags = "4, 6")]
    value: Option<PointValue>,
}

#[derive(Clone, Copy, Oneof)]
enum PointValue {
    #[prost(double, tag = 4)]
    Double(f64),
    #[prost(sfixed64, tag = 6)]
    Int(i64),
}

#[derive(Message)]
struct KeyValue {
    #[prost(string, optional, tag = 1)]
    key: Option<String>,
    #[prost(message, optional, tag = 2)]
    value: Option<AnyValue>,
}

#[derive(Message)]
struct AnyValue {
    /// Declared as bytes, so that a string with invalid UTF-8 is still shown.
    #[prost(bytes = "vec", tag = 1)]
    string_value: Vec<u8>,
    #[prost(int64, optional, tag = 3)]
    int_value: Option<i64>,
}

/// A data point: one value that a client measured.
pub(super) struct Point<'a> {
    /// The metric's name, such as `org.apache.kafka.producer.record.send.rate`.
    name: &'a str,
    value: PointValue,
    /// The encoded data point, which includes its attributes.
    message: &'a [u8],
}

/// The bytes are not a protocol buffers message, or not `MetricsData`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("it is not OpenTelemetry's MetricsData")]
pub(super) struct Malformed;

/// Calls `visit` for each data point of a `MetricsData`.
pub(super) fn visit(metrics: &[u8], mut visit: impl FnMut(Point<'_>)) -> Result<(), Malformed> {
    for resource in entries(metrics, METRICS_DATA_RESOURCES) {
        for scope in entries(resource?, RESOURCE_SCOPES) {
            for metric in entries(scope?, SCOPE_METRICS) {
                visit_metric(metric?, &mut visit)?;
            }
        }
    }
    Ok(())
}

fn visit_metric(metric: &[u8], visit: &mut impl FnMut(Point<'_>)) -> Result<(), Malformed> {
    let Metric { name } = Metric::decode(metric).map_err(|_| Malformed)?;
    for data in entries(metric, METRIC_GAUGE).chain(entries(metric, METRIC_SUM)) {
        for message in entries(data?, GAUGE_OR_SUM_POINTS) {
            let message = message?;
            if let Some(value) = NumberDataPoint::decode(message).map_err(|_| Malformed)?.value {
                visit(Point { name: &name, value, message });
            }
        }
    }
    Ok(())
}

/// Returns the encoded messages in all fields with this number. The iterator ends after an error.
fn entries(mut message: &[u8], number: u32) -> impl Iterator<Item = Result<&[u8], Malformed>> {
    iter::from_fn(move || {
        let entry = next_entry(&mut message, number).map_err(|_| Malformed);
        entry.inspect_err(|_| message = &[]).transpose()
    })
}

fn next_entry<'a>(message: &mut &'a [u8], number: u32) -> Result<Option<&'a [u8]>, DecodeError> {
    while !message.is_empty() {
        let (tag, wire_type) = decode_key(message)?;
        let mut field = *message;
        skip_field(wire_type, tag, message, DecodeContext::default())?; // checks the length
        if tag == number && wire_type == WireType::LengthDelimited {
            let length = decode_length_delimiter(&mut field)?;
            return Ok(Some(&field[..length]));
        }
    }
    Ok(None)
}

impl<'a> Point<'a> {
    /// Returns the metric's name.
    pub(super) fn name(&self) -> &'a str {
        self.name
    }

    /// Returns the attributes as text, without malformed ones. Values other than strings and integers are empty.
    pub(super) fn attributes(&self) -> Vec<(String, String)> {
        let attribute = |message: Result<&[u8], Malformed>| {
            let KeyValue { key, value } = KeyValue::decode(message.ok()?).ok()?;
            let text = match value? {
                AnyValue { int_value: Some(number), .. } => number.to_string(),
                AnyValue { string_value, .. } => String::from_utf8_lossy(&string_value).escape_debug().to_string(),
            };
            Some((key?, text))
        };
        entries(self.message, POINT_ATTRIBUTES).filter_map(attribute).collect()
    }

    /// Returns the value.
    pub(super) fn value(&self) -> f64 {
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
        let expected = ["some.rate=2.5", "some.rate{topic=a,b=two\\nlines,node=12}=2.5", "some.total=-7"];
        assert_eq!(shown(&metrics).unwrap(), expected);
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

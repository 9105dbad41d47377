//! The JSON protocol.

use serde_json::{Value, json};

use super::{MAX_VALUES, Members};
use crate::error::{Error, Kind, Result};

/// Decodes the body of a request.
///
/// # Errors
/// The body is not a JSON object, or has too many values.
pub(crate) fn decode(body: &[u8]) -> Result<Members> {
    if body.is_empty() {
        return Ok(Members::new());
    }
    if body.len() > MAX_VALUES && count_values(body) > MAX_VALUES {
        return Err(Kind::SerializationException.because(format!("The request has more than {MAX_VALUES} values.")));
    }
    match serde_json::from_slice(body) {
        Ok(Value::Object(members)) => Ok(members),
        Ok(_) => Err(Kind::SerializationException.because("The request must be a JSON object.")),
        Err(err) => Err(Kind::SerializationException.because(format!("The request is not valid JSON: {err}."))),
    }
}

/// Counts the punctuation that can begin a value.
fn count_values(json: &[u8]) -> usize {
    let mut count = 0;
    let mut is_in_string = false;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            b',' | b'[' | b'{' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

pub(crate) fn encode(mut result: Value) -> Vec<u8> {
    if !remove_empty(&mut result) {
        return b"{}".to_vec();
    }
    serde_json::to_vec(&result).expect("writing to memory cannot fail")
}

/// Removes empty members, as Amazon does. Returns false if the value is empty itself.
fn remove_empty(value: &mut Value) -> bool {
    match value {
        Value::Null => false,
        Value::Array(items) => {
            items.retain_mut(remove_empty);
            !items.is_empty()
        }
        Value::Object(members) => {
            // The API's model requires these three lists, and strict SDKs fail without them.
            members.retain(|name, member| {
                remove_empty(member) || matches!(&**name, "Successful" | "Failed" | "queueUrls")
            });
            !members.is_empty()
        }
        _ => true,
    }
}

pub(crate) fn encode_error(Error { kind, message }: &Error) -> Vec<u8> {
    encode(json!({ "__type": format!("com.amazonaws.sqs#{:?}", kind.in_json()), "message": message }))
}

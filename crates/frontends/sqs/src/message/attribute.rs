//! The attributes of a message, and their checksum.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::{is_allowed, md5};
use crate::error::{Kind, Result, shortened};
use crate::protocol::Params;

/// The maximum length of a name, and of a type.
const MAX_NAME_LENGTH: usize = 256;

/// Attributes by their names, in the order of the checksum.
pub(crate) type Attributes<'a> = BTreeMap<&'a str, Attribute<'a>>;

/// The type and the value of an attribute.
#[derive(Clone)]
pub(crate) struct Attribute<'a> {
    pub(crate) data_type: Cow<'a, str>,
    pub(crate) value: Cow<'a, [u8]>,
}

impl<'a> Attribute<'a> {
    /// Reads and checks the attributes in a member of a request.
    pub(super) fn read_all(params: Params<'a>, member: &str) -> Result<Attributes<'a>> {
        params
            .structure_map(member)?
            .into_iter()
            .map(|(name, fields)| Ok((name, Attribute::read(name, fields)?)))
            .collect()
    }

    fn read(name: &str, fields: Params<'a>) -> Result<Self> {
        let wrong = |rule: &str| {
            Kind::InvalidMessageAttribute.because(format!("The message attribute '{}' must {rule}.", shortened(name)))
        };
        if !is_valid_name(name) {
            return Err(wrong(
                "have a name of up to 256 letters, digits, '_', '-' and single inner dots that does not begin with 'AWS.' or \
                 'Amazon.'",
            ));
        }
        let data_type = fields.text("DataType")?.filter(|it| is_valid_type(it));
        let data_type =
            data_type.ok_or_else(|| wrong("have the type String, Number or Binary, optionally with a .suffix"))?;
        let mut attribute = Attribute { data_type: data_type.into(), value: Cow::default() };
        let member = attribute.member();
        let text = fields.text(member)?.filter(|text| !text.is_empty());
        let text = text.ok_or_else(|| wrong(&format!("contain a non-empty {member}")))?;
        attribute.value = match attribute.base_type() {
            "Binary" => STANDARD.decode(text).map_err(|_| wrong("be in base64"))?.into(),
            "Number" if !text.trim().parse().is_ok_and(f64::is_finite) => return Err(wrong("be a number")),
            _ if !is_allowed(text) => return Err(wrong("have no control characters")),
            _ => text.as_bytes().into(),
        };
        Ok(attribute)
    }

    pub(crate) fn base_type(&self) -> &str {
        base_of(&self.data_type)
    }

    fn is_binary(&self) -> bool {
        self.base_type() == "Binary"
    }

    fn member(&self) -> &'static str {
        if self.is_binary() { "BinaryValue" } else { "StringValue" }
    }

    /// Returns the value as the protocols carry it.
    pub(crate) fn text(&self) -> Cow<'_, str> {
        if self.is_binary() { STANDARD.encode(&self.value).into() } else { String::from_utf8_lossy(&self.value) }
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "DataType": self.data_type, self.member(): self.text() })
    }
}

fn base_of(data_type: &str) -> &str {
    data_type.split('.').next().unwrap_or_default()
}

pub(super) fn is_valid_type(data_type: &str) -> bool {
    matches!(base_of(data_type), "String" | "Number" | "Binary")
        && data_type.len() <= MAX_NAME_LENGTH
        && is_allowed(data_type)
}

fn is_valid_name(name: &str) -> bool {
    let is_word =
        |word: &str| !word.is_empty() && word.chars().all(|it| it.is_alphanumeric() || it == '_' || it == '-');
    let is_reserved = name
        .split_once('.')
        .is_some_and(|(first, _)| ["aws", "amazon"].iter().any(|it| first.eq_ignore_ascii_case(it)));
    name.chars().count() <= MAX_NAME_LENGTH && name.split('.').all(is_word) && !is_reserved
}

/// Returns the checksum that SDKs compare, unless there are no attributes.
pub(super) fn checksum(attributes: &Attributes<'_>) -> Option<String> {
    let mut bytes = Vec::new();
    let sized = |part: &[u8]| [&(part.len() as u32).to_be_bytes(), part].concat();
    for (name, attribute) in attributes {
        bytes.extend(sized(name.as_bytes()));
        bytes.extend(sized(attribute.data_type.as_bytes()));
        bytes.push(if attribute.is_binary() { 2 } else { 1 });
        bytes.extend(sized(&attribute.value));
    }
    (!attributes.is_empty()).then(|| md5(&bytes))
}

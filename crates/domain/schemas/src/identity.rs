//! Recognizes a stored schema by the text that its producer sends. The two texts can differ, because Confluent's
//! registry and earlier versions of Tidelog each spell and round numbers in their own way.

use crate::json::{Json, Number};
use crate::schema::{Parsed, Schema};

impl Schema {
    /// Returns a key that is equal for a stored schema and for the text from which a registry produced it. With
    /// `normalize`, the order of attributes does not matter.
    pub fn identity(&self, normalize: bool) -> String {
        self.identity_with(normalize, &Number::canonical)
    }

    /// Returns the other [identities](Self::identity) that this schema has if a registry rounded its numbers when it
    /// was stored. Use them only for lookups without an exact match: they also belong to different schemas.
    pub fn rounded_identities(&self, normalize: bool) -> Vec<String> {
        let exact = self.identity(normalize);
        let rounded = [rounded_by_java, rounded_by_serde]
            .map(|round| self.identity_with(normalize, &|number| round(number).as_ref().unwrap_or(number).canonical()));
        rounded.into_iter().filter(|identity| *identity != exact).collect()
    }

    /// Returns the text that earlier versions stored for this schema when they normalized it, if that has changed.
    pub(crate) fn legacy_text(&self) -> Option<String> {
        let Parsed::Protobuf(protobuf) = &self.0 else { return None };
        Some(protobuf.legacy_text())
    }

    fn identity_with(&self, normalize: bool, spell: &impl Fn(&Number) -> Number) -> String {
        let json: Json = match &self.0 {
            Parsed::Avro(avro) => avro.identity(normalize),
            Parsed::Json(json) if normalize => json.canonical().sorted(),
            Parsed::Json(json) => json.canonical(),
            Parsed::Protobuf(protobuf) if normalize => return protobuf.normalized(),
            Parsed::Protobuf(protobuf) => return protobuf.generated(),
        };
        json.map_numbers(spell).to_string()
    }
}

/// Avro's Java library keeps integers of any size, and rounds other numbers to the nearest double.
fn rounded_by_java(number: &Number) -> Option<Number> {
    number.as_f64().filter(|_| !number.is_integer_literal()).and_then(Number::from_f64)
}

/// Tidelog 0.2 stored what `serde_json` parses without its feature `float_roundtrip`: not always the nearest double.
fn rounded_by_serde(number: &Number) -> Option<Number> {
    Number::parse(&number.as_str().parse::<serde_json::Number>().ok()?.to_string())
}

#[cfg(test)]
mod tests {
    use crate::schema::{Format, Schema};

    fn avro(field: &str) -> Schema {
        let text = format!(r#"{{"type":"record","name":"r","fields":[{{"name":"a",{field}}}]}}"#);
        Schema::parse(Format::Avro, &text, &[], false).unwrap()
    }

    fn maximum(number: &str) -> Schema {
        Schema::parse(Format::Json, &format!(r#"{{"maximum":{number}}}"#), &[], false).unwrap()
    }

    #[test]
    fn a_schema_is_recognized_as_confluents_registry_stores_it() {
        // The stored forms are those of Avro's Java library 1.12.0.
        for (sent, stored) in [
            (r#""type":"double","default":1e-05"#, r#""type":"double","default":1.0E-5"#),
            (r#""type":"float","default":10000000.0"#, r#""type":"float","default":1.0E7"#),
            (r#""type":"double","default":"1.5""#, r#""type":"double","default":1.5"#),
            (r#""type":{"type":"string","doc":"d","name":"n"}"#, r#""type":"string""#),
            (r#""type":"int","aliases":["z","b","z"]"#, r#""type":"int","aliases":["z","b"]"#),
        ] {
            assert_eq!(avro(sent).identity(false), avro(stored).identity(false));
        }
        assert_eq!(maximum("0.1").identity(false), maximum("0.10").identity(false));
        assert_ne!(avro(r#""type":"int","doc":"a""#).identity(false), avro(r#""type":"int""#).identity(false));
    }

    #[test]
    fn schemas_that_differ_in_the_21st_digit_are_different() {
        for (one, other) in [("0.1", "0.100000000000000000001"), ("123456789012345678901", "123456789012345678902")] {
            let default = |number| avro(&format!(r#""type":"double","default":{number}"#));
            for (one, other) in [(maximum(one), maximum(other)), (default(one), default(other))] {
                assert_ne!(one.canonical(), other.canonical());
                assert_ne!(one.normalized(), other.normalized());
                assert_ne!(one.identity(true), other.identity(true));
            }
        }
    }

    #[test]
    fn a_schema_is_recognized_after_its_numbers_were_rounded() {
        for (sent, stored) in [
            ("0.123456789012345678901", "0.12345678901234568"),
            ("123456789012345678901", "1.2345678901234567e+20"),
            ("0.21291890726713458", "0.21291890726713456"),
        ] {
            let rounded = maximum(sent).rounded_identities(false);
            assert!(rounded.contains(&maximum(stored).identity(false)), "{sent}: {rounded:?}");
        }
        assert!(maximum("0.10").rounded_identities(false).is_empty());
    }
}

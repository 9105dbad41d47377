use super::*;
use crate::rejection::Rejection;

mod lookups;
mod protobuf;
mod scopes;
mod stored;

/// A registry together with a log of the records that it has written.
#[derive(Default)]
struct Written {
    state: Registry,
    log: Vec<Record>,
}

impl Written {
    fn write<T>(&mut self, change: Result<Change<T>, Rejection>) -> Result<T, Rejection> {
        let Change { records, answer } = change?;
        for record in records {
            self.state.apply(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes)).unwrap();
            self.log.push(record);
        }
        Ok(answer)
    }

    fn register(&mut self, subject: &str, schema: &str) -> Result<(i32, i32), Rejection> {
        self.submit(subject, &avro(schema))
    }

    fn submit(&mut self, subject: &str, new: &NewSchema) -> Result<(i32, i32), Rejection> {
        let change = self.state.register(subject, new, false);
        self.write(change).map(|it| (it.id, it.version))
    }

    fn set_mode(&mut self, scope: &str, mode: &str) -> Result<Mode, Rejection> {
        let change = self.state.change_mode(scope, mode, false);
        self.write(change)
    }

    fn delete(&mut self, subject: &str, for_good: bool) -> Result<Vec<i32>, Rejection> {
        let change = self.state.delete_subject(subject, for_good);
        self.write(change)
    }

    fn set(&mut self, subject: &str, setting: &str) -> Result<Json, Rejection> {
        let change = self.state.change_settings(subject, &Json::parse(setting).unwrap());
        self.write(change)
    }

    /// Applies the log to an empty registry, after a compaction that keeps the last record of each key.
    fn compacted(&self) -> Registry {
        let mut registry = Registry::default();
        for (place, record) in self.log.iter().enumerate() {
            if !self.log[place + 1..].iter().any(|later| later.key == record.key) && record.value.is_some() {
                registry.apply(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes)).unwrap();
            }
        }
        registry
    }
}

fn avro(schema: &str) -> NewSchema {
    NewSchema { schema: schema.to_owned(), ..NewSchema::default() }
}

fn record(fields: &[&str]) -> String {
    let fields: Vec<String> = fields.iter().map(|it| format!(r#"{{"name":"{it}","type":"int"}}"#)).collect();
    format!(r#"{{"type":"record","name":"r","fields":[{}]}}"#, fields.join(","))
}

fn code<T: std::fmt::Debug>(result: Result<T, Rejection>) -> u32 {
    result.unwrap_err().code
}

#[test]
fn a_schema_has_one_id_in_all_subjects_and_a_version_in_each() {
    let mut registry = Written::default();
    assert_eq!(registry.register("a", r#""string""#), Ok((1, 1)));
    assert_eq!(registry.register("a", r#"{"type":"string"}"#), Ok((1, 1)));
    assert_eq!(registry.log.len(), 1, "nothing changes, so nothing is written");
    assert_eq!(registry.register("a", r#""bytes""#), Ok((2, 2)));
    assert_eq!(registry.register("b", r#""string""#), Ok((1, 1)));
    assert_eq!(registry.register(":.eu:b", r#""string""#), Ok((1, 1)), "each context counts for itself");
    let state = &registry.state;
    assert_eq!(state.subjects("", Shown::Live), [":.eu:b", "a", "b"]);
    assert_eq!(state.subjects(":.eu:", Shown::Live), [":.eu:b"]);
    assert_eq!(state.contexts(), [".", ".eu"]);
    assert_eq!(state.uses(1, "", Shown::Live).unwrap().len(), 2);
    assert_eq!(state.by_id(2, "").unwrap().schema, r#""bytes""#);
    assert!(state.by_id(2, ":.eu:b").is_none());
}

#[test]
fn records_are_those_of_confluents_registry() {
    let mut registry = Written::default();
    registry.register("s", r#""string""#).unwrap();
    registry.set("", r#"{"compatibility":"FULL"}"#).unwrap();
    registry.delete("s", false).unwrap();
    registry.delete("s", true).unwrap();
    let written: Vec<String> =
        registry.log.iter().map(|it| format!("{} {}", it.key, it.value.as_deref().unwrap_or("null"))).collect();
    assert_eq!(
        written,
        [
            r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schema":"\"string\"","deleted":false}"#,
            r#"{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}"#,
            r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0} {"subject":"s","version":1}"#,
            r#"{"keytype":"NOOP","magic":0} {"highestIds":{".":1}}"#,
            r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} null"#,
        ]
    );
    let theirs = [
        (r#"{"keytype":"CONFIG","subject":null,"magic":0}"#, r#"{"compatibilityLevel":"NONE"}"#),
        (r#"{"keytype":"NOOP","magic":0}"#, "null"),
        (r#"{"keytype":"ASSOC","x":1}"#, r#"{"y":2}"#),
        (
            r#"{"keytype":"SCHEMA","subject":"p","version":3,"magic":1}"#,
            r#"{"subject":"p","version":3,"id":7,"schemaType":"PROTOBUF","references":null,"schema":"x","deleted":false,"new":[]}"#,
        ),
    ];
    for (key, value) in theirs {
        let value = Some(value).filter(|value| *value != "null");
        registry.state.apply(key.as_bytes(), value.map(str::as_bytes)).unwrap();
    }
    assert_eq!(registry.state.level("p"), Level::None);
    assert_eq!(registry.state.by_id(7, "").unwrap().format, Format::Protobuf);
    assert!(registry.state.apply(b"{", None).is_err());
}

#[test]
fn the_id_across_registries_is_a_hash_of_the_text() {
    let mut registry = Written::default();
    registry.register("s", r#""string""#).unwrap();
    let version = registry.state.by_id(1, "").unwrap();
    // echo -n '"string"' | md5sum
    assert_eq!(version.guid, "095d71cf-1255-6b9d-5e33-0ad575b3df5d");
    assert_eq!(registry.state.by_guid(&version.guid.to_uppercase()).unwrap().id, 1);
}

#[test]
fn an_id_is_never_given_twice() {
    let mut registry = Written::default();
    registry.register("a", r#""string""#).unwrap();
    assert_eq!(registry.register("b", r#""bytes""#), Ok((2, 1)));
    registry.delete("b", false).unwrap();
    assert_eq!(registry.state.by_id(2, "").unwrap().schema, r#""bytes""#, "records with the id stay readable");
    registry.delete("b", true).unwrap();
    assert!(registry.state.by_id(2, "").is_none());
    registry.state = registry.compacted();
    assert_eq!(registry.register("c", r#""int""#), Ok((3, 1)));
}

#[test]
fn deleting_takes_two_steps() {
    let mut registry = Written::default();
    registry.register("a", &record(&[])).unwrap();
    registry.register("a", &record(&["x"])).unwrap_err();
    registry.set("a", r#"{"compatibility":"NONE"}"#).unwrap();
    registry.register("a", &record(&["x"])).unwrap();
    assert_eq!(code(registry.delete("a", true)), 40405);
    assert_eq!(code(registry.delete("b", false)), 40401);
    assert_eq!(registry.delete("a", false), Ok(vec![1, 2]));
    assert_eq!(code(registry.delete("a", false)), 40404);
    assert_eq!(registry.state.subjects("", Shown::Live), [""; 0]);
    assert_eq!(registry.state.subjects("", Shown::Deleted), ["a"]);
    assert_eq!(code(registry.state.versions("a", Shown::Live)), 40401);
    assert_eq!(registry.register("a", &record(&["y"])), Ok((3, 3)), "numbers of deleted versions are not used again");

    let delete = |registry: &mut Written, version, for_good| {
        let change = registry.state.delete_version("a", Selector::Number(version), for_good);
        registry.write(change)
    };
    assert_eq!(code(delete(&mut registry, 3, true)), 40407);
    assert_eq!(delete(&mut registry, 3, false), Ok(3));
    assert_eq!(code(delete(&mut registry, 3, false)), 40406);
    assert_eq!(code(delete(&mut registry, 9, false)), 40402);
    assert_eq!(delete(&mut registry, 3, true), Ok(3));
    assert_eq!(registry.delete("a", true), Ok(vec![1, 2]));
    assert_eq!(registry.state.level("a"), Level::Backward, "settings go with their subject");
    assert_eq!(registry.compacted().subjects("", Shown::All), [""; 0]);
}

#[test]
fn each_level_compares_the_versions_that_it_names() {
    use Level::*;
    let with_default =
        |name: &str| record(&["a"]).replace("]", &format!(r#",{{"name":"{name}","type":"int","default":0}}]"#));
    for (level, adds, removes, adds_optional) in [
        (None, true, true, true),
        (Backward, false, true, true),
        (Forward, true, false, true),
        (Full, false, false, true),
        (BackwardTransitive, false, true, true),
        (ForwardTransitive, true, false, true),
        (FullTransitive, false, false, true),
    ] {
        let mut registry = Written::default();
        registry.register("s", &record(&["a"])).unwrap();
        registry.set("", &format!(r#"{{"compatibility":"{}"}}"#, level.name())).unwrap();
        let fits =
            |schema: &str| registry.state.check("s", Option::None, &avro(schema), false).unwrap().is_compatible();
        assert_eq!(
            (fits(&record(&["a", "b"])), fits(&record(&[])), fits(&with_default("b"))),
            (adds, removes, adds_optional),
            "{level:?}"
        );
    }
}

#[test]
fn only_a_transitive_level_looks_further_back_than_the_last_version() {
    let mut registry = Written::default();
    let optional = r#"{"type":"record","name":"r","fields":[{"name":"a","type":"int","default":0}]}"#;
    registry.register("s", &record(&[])).unwrap();
    registry.register("s", optional).unwrap();
    assert!(registry.state.check("s", None, &avro(&record(&["a"])), false).unwrap().is_compatible());
    registry.set("s", r#"{"compatibility":"backward_transitive"}"#).unwrap();
    let verdict = registry.state.check("s", None, &avro(&record(&["a"])), false).unwrap();
    assert!(matches!(&verdict.sentences()[..], [only] if only.starts_with("Against version 1, at /")), "{verdict:?}");
    let reason = verdict.messages();
    assert!(
        reason[0].contains("READER_FIELD_MISSING_DEFAULT_VALUE") && reason[0].contains("'a' in the new schema"),
        "{reason:?}"
    );
    assert_eq!(reason[1], "{oldSchemaVersion: 1}");
    let rejected = registry.register("s", &record(&["a"])).unwrap_err();
    assert!(rejected.status() == 409 && rejected.message.contains("earlier schema for subject \"s\""), "{rejected}");
}

#[test]
fn a_schema_that_others_need_stays() {
    let mut registry = Written::default();
    registry.register("other", r#"{"type":"record","name":"Other","fields":[]}"#).unwrap();
    let reference = Reference { name: "Other".to_owned(), subject: "other".to_owned(), version: 1 };
    let user = r#"{"type":"record","name":"User","fields":[{"name":"o","type":"Other"}]}"#;
    assert_eq!(code(registry.register("user", user)), 42201);
    let new = NewSchema { references: vec![reference.clone()], ..avro(user) };
    let change = registry.state.register("user", &new, false);
    assert_eq!(registry.write(change).unwrap().id, 2);
    assert_eq!(registry.state.referring("other", 1, Shown::Live)[0].id, 2);
    // Java serializers send the schema with all referenced types inlined.
    let complete = user.replace("\"Other\"}", r#"{"type":"record","name":"Other","fields":[]}}"#);
    assert_eq!(registry.register("user", &complete), Ok((2, 1)));
    assert_eq!(code(registry.delete("other", false)), 42206);
    registry.delete("user", false).unwrap();
    registry.delete("other", false).unwrap();
    assert!(
        registry.state.parsed(&registry.state.by_id(2, "").unwrap().clone()).is_ok(),
        "what is deleted stays readable"
    );
    assert_eq!(code(registry.delete("other", true)), 42206);
    let missing = NewSchema { references: vec![Reference { version: 5, ..reference }], ..avro(user) };
    let reason = registry.state.register("x", &missing, false).unwrap_err();
    assert!(reason.message.contains("version 5 of 'other'"), "{reason}");
}

#[test]
fn schemas_can_be_imported_with_their_ids() {
    let mut registry = Written::default();
    let with_id = NewSchema { id: Some(40), version: Some(3), ..avro(r#""string""#) };
    assert_eq!(code(registry.state.register("s", &with_id, false)), 42205);
    let change = registry.state.change_mode("s", "IMPORT", false);
    registry.write(change).unwrap();
    let change = registry.state.register("s", &with_id, false);
    assert_eq!(registry.write(change).map(|it| (it.id, it.version)), Ok((40, 3)));
    assert_eq!(code(registry.register("s", r#""int""#)), 42205);
    let other = NewSchema { id: Some(40), ..avro(r#""int""#) };
    assert_eq!(code(registry.state.register("s", &other, false)), 42205);
    assert_eq!(registry.register("t", r#""int""#), Ok((41, 1)));
    let change = registry.state.change_mode("", "READONLY", false);
    registry.write(change).unwrap();
    assert_eq!(code(registry.register("t", r#""long""#)), 42205);
    for (subject, mode) in [("t", "READWRITE"), ("", "READONLY_OVERRIDE")] {
        let change = registry.state.change_mode(subject, mode, false);
        registry.write(change).unwrap();
        assert_eq!(registry.state.mode("t").name(), mode);
    }
    assert_eq!(code(registry.state.change_mode("", "X", false)), 42204);
    assert_eq!(code(registry.state.own_mode("u", false)), 40409);
}

#[test]
fn a_normalized_schema_is_found_in_any_order() {
    let mut registry = Written::default();
    let schema = |text: &str| NewSchema { format: Format::Json, ..avro(text) };
    let change = registry.state.register("j", &schema(r#"{"type":"object","title":"t"}"#), true);
    registry.write(change).unwrap();
    let turned = schema(r#"{"title": "t", "type": "object"}"#);
    assert_eq!(registry.state.find("j", &turned, true, Shown::Live).unwrap().version, 1);
    assert_eq!(code(registry.state.find("j", &schema("{}"), true, Shown::Live)), 40403);
    assert_eq!(code(registry.state.find("k", &turned, true, Shown::Live)), 40401);
}

#[test]
fn unknown_settings_are_rejected_and_not_forgotten() {
    let mut registry = Written::default();
    assert_eq!(code(registry.set("s", r#"{"compatibility":"X"}"#)), 42203);
    let reason = registry.set("s", r#"{"alias":"t"}"#).unwrap_err();
    assert!(reason.message.contains("alias is not supported"), "{reason}");
    assert_eq!(code(registry.state.settings("s", false)), 40408);
    registry.set("s", r#"{"compatibility":"FULL","normalize":true,"alias":null}"#).unwrap();
    registry.set("s", r#"{"compatibility":"NONE"}"#).unwrap();
    assert_eq!(
        registry.state.settings("s", false).unwrap().to_string(),
        r#"{"compatibilityLevel":"NONE","normalize":true}"#
    );
    assert!(registry.state.normalizes("s") && !registry.state.normalizes("t"));
}

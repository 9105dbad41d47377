//! Contexts, and the modes and settings of subjects, contexts and the whole registry.

use super::*;

fn imported(id: i32, schema: &str) -> NewSchema {
    NewSchema { id: Some(id), version: Some(1), ..avro(schema) }
}

#[test]
fn import_mode_replaces_soft_deleted_versions() {
    for scope in [":.eu:s", ":.eu:", ""] {
        let mut registry = Written::default();
        registry.register(":.eu:s", r#""int""#).unwrap();
        registry.register(":.eu:s", r#""long""#).unwrap();
        assert_eq!(code(registry.set_mode(scope, "IMPORT")), 42205, "{scope}");
        registry.delete(":.eu:s", false).unwrap();
        assert_eq!(registry.set_mode(scope, "import"), Ok(Mode::Import));
        assert_eq!(registry.submit(":.eu:s", &imported(1, r#""string""#)), Ok((1, 1)));
        let compacted = registry.compacted();
        assert_eq!(compacted.versions(":.eu:s", Shown::Live).unwrap().len(), 1);
        assert_eq!((compacted.highest_id(".eu"), compacted.mode(":.eu:s")), (2, Mode::Import));
    }
}

#[test]
fn import_mode_keeps_versions_that_are_referenced_or_in_another_scope() {
    let mut registry = Written::default();
    registry.register("base", &record(&[])).unwrap();
    let references = vec![Reference { name: "r".into(), subject: "base".into(), version: 1 }];
    registry.submit("user", &NewSchema { references, ..avro(r#"["r"]"#) }).unwrap();
    registry.delete("user", false).unwrap();
    registry.delete("base", false).unwrap();
    assert_eq!(code(registry.set_mode("base", "IMPORT")), 42206);
    registry.set_mode("user", "IMPORT").unwrap();
    assert_eq!(registry.state.subjects("", Shown::All), ["base"]);
}

#[test]
fn an_imported_schema_is_not_normalized() {
    let mut registry = Written::default();
    registry.set("", r#"{"normalize":true}"#).unwrap();
    registry.set_mode("", "IMPORT").unwrap();
    let text = r#"{"type":"object","title":"t"}"#;
    registry.submit("s", &NewSchema { format: Format::Json, ..imported(5, text) }).unwrap();
    assert_eq!(registry.state.by_id(5, "").unwrap().schema, text);
}

#[test]
fn records_about_deleted_subjects_affect_only_deleted_versions() {
    let mut registry = Written::default();
    for subject in ["gone", "hidden", "live"] {
        registry.register(subject, r#""int""#).unwrap();
    }
    for (subject, for_good) in [("gone", false), ("gone", true), ("hidden", false)] {
        registry.delete(subject, for_good).unwrap();
    }
    let mut state = registry.compacted();
    assert_eq!(state.subjects("", Shown::Deleted), ["hidden"]);
    for subject in [r#""live""#, "null"] {
        state.apply(format!(r#"{{"keytype":"CLEAR_SUBJECT","subject":{subject}}}"#).as_bytes(), Some(b"{}")).unwrap();
    }
    assert_eq!(state.subjects("", Shown::All), ["live"]);
}

#[test]
fn a_prefix_may_select_contexts() {
    let mut registry = Written::default();
    for subject in ["a", ":.eu:a", ":.eu.west:b", ":.us:a"] {
        registry.register(subject, r#""int""#).unwrap();
    }
    assert_eq!(registry.state.subjects(":.eu", Shown::Live), [":.eu.west:b", ":.eu:a"]);
    assert_eq!(registry.state.subjects(":*:a", Shown::Live), [":.eu:a", ":.us:a", "a"]);
    assert_eq!(registry.state.subjects(":.:", Shown::Live), ["a"]);
}

#[test]
fn an_id_is_looked_up_in_the_context_that_has_the_subject() {
    let mut registry = Written::default();
    registry.register("other", r#""int""#).unwrap();
    registry.register(":.eu:s", r#""string""#).unwrap();
    for (subject, expected) in [("s", ":.eu:s"), ("other", "other"), ("unknown", "other"), ("", "other")] {
        assert_eq!(registry.state.by_id(1, subject).unwrap().subject, expected);
    }
}

#[test]
fn a_subject_without_a_context_is_found_in_any() {
    let mut registry = Written::default();
    registry.register(":.eu:s", r#""string""#).unwrap();
    let state = &registry.state;
    let latest = |subject| state.in_any_context(subject, |it| state.version(it, Selector::Latest, Shown::Live));
    assert_eq!(latest("s").unwrap().subject, ":.eu:s");
    assert_eq!(code(latest(":.us:s")), 40401);
}

#[test]
fn only_an_empty_context_can_be_deleted() {
    let mut registry = Written::default();
    registry.register(":.eu:s", r#""int""#).unwrap();
    for for_good in [false, true] {
        assert_eq!(code(registry.state.delete_context(".eu")), 42211);
        registry.delete(":.eu:s", for_good).unwrap();
    }
    let change = registry.state.delete_context(".eu");
    registry.write(change).unwrap();
    registry.state = registry.compacted();
    assert_eq!(registry.state.contexts(), ["."]);
    assert_eq!(registry.register(":.eu:s", r#""long""#), Ok((2, 1)));
}

#[test]
fn read_only_modes_apply_to_their_scope_and_to_settings() {
    let mut registry = Written::default();
    registry.set_mode(":.eu:s", "READWRITE").unwrap();
    for (scope, mode, subject) in
        [("s", "READONLY_OVERRIDE", "s"), (":.eu:", "READONLY_OVERRIDE", ":.eu:s"), (":.__GLOBAL:", "READONLY", "t")]
    {
        registry.set(subject, r#"{"compatibility":"FULL"}"#).unwrap();
        registry.set_mode(scope, mode).unwrap();
        assert_eq!(code(registry.register(subject, r#""int""#)), 42205, "{scope}");
        assert_eq!(code(registry.set(subject, r#"{"compatibility":"NONE"}"#)), 42205);
        assert_eq!(code(registry.state.remove_settings(subject)), 42205);
    }
    assert_eq!(code(registry.register(":.__GLOBAL:s", r#""int""#)), 42208);
}

#[test]
fn the_modes_of_a_context_can_be_removed_together() {
    let mut registry = Written::default();
    for scope in ["s", ":.eu:", ":.eu:s", ":.eu2:s"] {
        registry.set_mode(scope, "READONLY").unwrap();
    }
    let change = registry.state.remove_modes(":.eu:");
    assert_eq!(registry.write(change), Ok(Mode::ReadOnly));
    assert_eq!(registry.state.modes.keys().collect::<Vec<_>>(), [":.eu2:s", "s"]);
}

#[test]
fn validation_of_new_schemas_can_be_disabled() {
    let mut registry = Written::default();
    let bad_default = record(&["a"]).replace(r#""int""#, r#""int","default":"x""#);
    registry.set("s", r#"{"validateNewSchemas":false}"#).unwrap();
    assert_eq!(registry.register("s", &bad_default), Ok((1, 1)));
    assert_eq!(code(registry.register("t", &bad_default)), 42201);
    assert_eq!(registry.state.settings("s", false).unwrap().get("validateNewSchemas"), Some(&Json::Bool(false)));
    assert_eq!(code(registry.set("s", r#"{"normalize":"yes"}"#)), 422);
}

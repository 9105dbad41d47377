//! Settings and modes. A subject's own value takes precedence over its context's, which takes precedence over the
//! global one.

use super::{Change, Level, Registry};
use crate::json::Json;
use crate::record::Record;
use crate::rejection::Rejection;
use crate::subject::{self, DEFAULT_CONTEXT, GLOBAL_SCOPE};

/// The changes that a subject allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Schemas can be registered, and the registry assigns their ids.
    #[default]
    ReadWrite,
    /// Schemas can't be registered or deleted.
    ReadOnly,
    /// Read-only. As the mode of a context, or as the global mode, it overrides the modes of the subjects.
    ReadOnlyOverride,
    /// New schemas keep the ids and versions that they had in another registry. Compatibility is not checked.
    Import,
}

impl Mode {
    /// The name in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Mode::ReadWrite => "READWRITE",
            Mode::ReadOnly => "READONLY",
            Mode::ReadOnlyOverride => "READONLY_OVERRIDE",
            Mode::Import => "IMPORT",
        }
    }

    /// Returns the mode with this name.
    pub fn parse(name: &str) -> Option<Mode> {
        match name.to_ascii_uppercase().as_str() {
            "READWRITE" => Some(Mode::ReadWrite),
            "READONLY" => Some(Mode::ReadOnly),
            "READONLY_OVERRIDE" => Some(Mode::ReadOnlyOverride),
            "IMPORT" => Some(Mode::Import),
            _ => None,
        }
    }
}

/// The settings that are true or false.
const FLAGS: [&str; 2] = ["normalize", "validateNewSchemas"];

/// Settings of Confluent's registry that this one does not implement. They are rejected, because accepting them would
/// imply that they take effect.
const UNSUPPORTED: [&str; 10] = [
    "alias",
    "aliasForDeks",
    "compatibilityGroup",
    "compatibilityPolicy",
    "defaultMetadata",
    "defaultRuleSet",
    "overrideMetadata",
    "overrideRuleSet",
    "validateFields",
    "validateRules",
];

impl Registry {
    /// Returns the scopes whose settings apply to a subject, most specific first: subject, context, global.
    fn scopes(subject: &str) -> [String; 4] {
        let subject = subject::normal(subject);
        let context = subject::split(&subject).0;
        let of_context = if context == DEFAULT_CONTEXT { String::new() } else { format!(":{context}:") };
        [subject.clone(), of_context, String::new(), GLOBAL_SCOPE.to_owned()]
    }

    /// Returns the effective compatibility level of a subject.
    pub fn level(&self, subject: &str) -> Level {
        let level = |scope: &String| Level::parse(self.settings.get(scope)?.get("compatibilityLevel")?.as_str()?);
        Registry::scopes(subject).iter().find_map(level).unwrap_or_default()
    }

    /// Returns true if the schemas of a subject are normalized before they are stored.
    pub fn normalizes(&self, subject: &str) -> bool {
        self.flag(subject, "normalize").unwrap_or(false)
    }

    /// Returns true if new schemas of a subject must be strictly valid, not only parsable.
    pub(super) fn validates(&self, subject: &str) -> bool {
        self.flag(subject, "validateNewSchemas").unwrap_or(true)
    }

    fn flag(&self, subject: &str, name: &str) -> Option<bool> {
        Registry::scopes(subject).iter().find_map(|scope| match self.settings.get(scope)?.get(name)? {
            Json::Bool(flag) => Some(*flag),
            _ => None,
        })
    }

    /// Returns the mode of a subject.
    pub fn mode(&self, subject: &str) -> Mode {
        let modes = Registry::scopes(subject).map(|scope| self.modes.get(&scope).copied());
        let modes = modes.into_iter().flatten();
        modes.clone().find(|mode| *mode == Mode::ReadOnlyOverride).or(modes.clone().next()).unwrap_or_default()
    }

    /// Returns the settings of a subject, or the global settings if the name is empty.
    ///
    /// # Errors
    /// Fails if the subject has no subject-level settings and `or_inherited` is false.
    pub fn settings(&self, subject: &str, or_inherited: bool) -> Result<Json, Rejection> {
        let own = self.settings.get(&subject::normal(subject));
        if own.is_none() && !or_inherited && !matches!(subject, "" | GLOBAL_SCOPE) {
            let reason = format!("Subject '{subject}' does not have subject-level compatibility configured");
            return Err(Rejection::new(40408, reason));
        }
        let mut fields = vec![("compatibilityLevel".to_owned(), Json::from(self.level(subject).name()))];
        fields
            .extend(FLAGS.iter().filter_map(|name| Some(((*name).to_owned(), Json::Bool(self.flag(subject, name)?)))));
        Ok(Json::Object(fields))
    }

    /// Updates settings. `wanted` holds the API's fields `compatibility`, `normalize` and `validateNewSchemas`.
    /// Omitted settings are unchanged.
    ///
    /// # Errors
    /// Rejects unknown compatibility levels, unsupported settings, and any change in read-only mode.
    pub fn change_settings(&self, subject: &str, wanted: &Json) -> Result<Change<Json>, Rejection> {
        let is_set = |name: &&str| !matches!(wanted.get(name), None | Some(Json::Null | Json::Bool(false)));
        let is_supported = |name: &str| FLAGS.contains(&name) || matches!(name, "compatibility" | "compatibilityLevel");
        // Newer clients may add fields. But a request with only unknown fields has a misspelling.
        let names = || wanted.fields().iter().map(|(name, _)| name.as_str());
        let misspelled = names().find(is_set).filter(|_| !names().any(is_supported));
        if let Some(name) = UNSUPPORTED.into_iter().find(is_set).or(misspelled) {
            return Err(Rejection::new(
                422,
                format!("the setting {name} is not supported; there are compatibility, {}", FLAGS.join(" and ")),
            ));
        }
        let level = match wanted.get("compatibility").or_else(|| wanted.get("compatibilityLevel")) {
            None | Some(Json::Null) => None,
            Some(level) => Some(level.as_str().and_then(Level::parse).ok_or_else(|| {
                let reason = "Invalid compatibility level. Valid values are none, backward, forward, full, backward_transitive, \
                           forward_transitive, and full_transitive";
                Rejection::new(42203, reason)
            })?),
        };
        let subject = subject::normal(subject);
        self.check_writable(&subject)?;
        let mut fields = self.settings.get(&subject).map(Json::fields).unwrap_or_default().to_vec();
        let mut set = |name: &str, value: Json| {
            fields.retain(|(known, _)| known != name);
            fields.push((name.to_owned(), value));
        };
        if !subject.is_empty() {
            set("subject", Json::from(subject.as_str()));
        }
        if let Some(level) = level {
            set("compatibilityLevel", Json::from(level.name()));
        }
        for name in FLAGS {
            match wanted.get(name) {
                None | Some(Json::Null) => {}
                Some(flag @ Json::Bool(_)) => set(name, flag.clone()),
                Some(other) => return Err(Rejection::new(422, format!("{name} must be true or false, not {other}"))),
            }
        }
        let scope = Some(subject.as_str()).filter(|subject| !subject.is_empty());
        let record = Record::setting("CONFIG", scope, Some(&Json::Object(fields)));
        Ok(Change { records: vec![record], answer: wanted.clone() })
    }

    /// Removes the settings, so that the inherited ones apply. Returns the removed settings.
    ///
    /// # Errors
    /// Fails if the subject has none, or is in read-only mode.
    pub fn remove_settings(&self, subject: &str) -> Result<Change<Json>, Rejection> {
        let scope = Some(subject::normal(subject)).filter(|subject| !subject.is_empty());
        if scope.as_ref().is_some_and(|subject| !self.settings.contains_key(subject)) {
            return Err(Rejection::no_subject(subject));
        }
        self.check_writable(subject)?;
        let answer = self.settings(subject, true)?;
        Ok(Change { records: vec![Record::setting("CONFIG", scope.as_deref(), None)], answer })
    }

    /// Returns the mode of a subject, or the global mode if the name is empty.
    ///
    /// # Errors
    /// Fails if the subject has no subject-level mode and `or_inherited` is false.
    pub fn own_mode(&self, subject: &str, or_inherited: bool) -> Result<Mode, Rejection> {
        if !matches!(subject, "" | GLOBAL_SCOPE) && !or_inherited && !self.modes.contains_key(&subject::normal(subject))
        {
            let reason = format!("Subject '{subject}' does not have subject-level mode configured");
            return Err(Rejection::new(40409, reason));
        }
        Ok(self.mode(subject))
    }

    /// Changes the mode. A switch to import mode permanently deletes the soft-deleted versions in its scope. With
    /// `force`, it deletes nothing, and is allowed even if schemas already exist.
    ///
    /// # Errors
    /// Rejects unknown modes and, without `force`, a switch to import mode when schemas already exist.
    pub fn change_mode(&self, subject: &str, name: &str, force: bool) -> Result<Change<Mode>, Rejection> {
        let mode = Mode::parse(name).ok_or_else(|| {
            Rejection::new(42204, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE, and IMPORT")
        })?;
        let normal = subject::normal(subject);
        let starts_import = mode == Mode::Import && !force && self.mode(subject) != mode;
        let mut records = if starts_import { self.clear_for_import(&normal)? } else { Vec::new() };
        let scope = Some(normal.as_str()).filter(|subject| !subject.is_empty());
        let mut fields: Vec<(String, Json)> =
            scope.iter().map(|subject| ("subject".to_owned(), Json::from(*subject))).collect();
        fields.push(("mode".to_owned(), Json::from(mode.name())));
        records.push(Record::setting("MODE", scope, Some(&Json::Object(fields))));
        Ok(Change { records, answer: mode })
    }

    /// Removes the mode of a context and the modes of its subjects. The empty name selects the global mode and the
    /// subjects of the default context. For a subject, it removes only that subject's mode.
    ///
    /// # Errors
    /// Fails if a subject has no mode.
    pub fn remove_modes(&self, scope: &str) -> Result<Change<Mode>, Rejection> {
        let (context, "") = subject::split(scope) else { return self.remove_mode(scope) };
        let names = self.modes.keys().filter(|name| subject::split(name).0 == context);
        let records = names.map(|name| Record::setting("MODE", Some(name.as_str()).filter(|it| !it.is_empty()), None));
        Ok(Change { records: records.collect(), answer: self.mode(scope) })
    }

    /// Removes the mode, so that the inherited one applies. Returns the removed mode.
    ///
    /// # Errors
    /// Fails if the subject has none.
    pub fn remove_mode(&self, subject: &str) -> Result<Change<Mode>, Rejection> {
        let scope = Some(subject::normal(subject)).filter(|subject| !subject.is_empty());
        let key = scope.clone().unwrap_or_default();
        let answer = match self.modes.get(&key) {
            Some(mode) => *mode,
            None if scope.is_none() => Mode::default(),
            None => return Err(Rejection::no_subject(subject)),
        };
        Ok(Change { records: vec![Record::setting("MODE", scope.as_deref(), None)], answer })
    }
}

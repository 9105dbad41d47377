//! Suggestions for unknown names of settings, as parts of error messages.

use crate::setting::Setting;
use crate::table;

/// The settings that one listener may have for itself.
pub(crate) const OF_ONE_LISTENER: &str = "a single listener can only have max.connections, max.connection.creation.rate, \
                                          connections.max.reauth.ms, and settings that begin with ssl. or sasl.";

/// Returns the rest of an error about an unknown broker setting: the setting to write instead.
pub(crate) fn hint(name: &str) -> String {
    let plain = plain(name);
    if let Some(setting) = table::find_topic(&plain) {
        return match setting.inherits.first() {
            Some(from) => format!(": it belongs to topics; the broker's default for it is {}", from.name),
            None => ": it belongs to topics, set it there".to_owned(),
        };
    }
    if let Some(setting) = table::find_group(&plain) {
        return match setting.inherits.first() {
            Some(from) => format!(": it belongs to groups; the broker's default for it is {}", from.name),
            None => ": it belongs to groups, set it there".to_owned(),
        };
    }
    if plain.starts_with("listener.name.") {
        return format!(": {OF_ONE_LISTENER}");
    }
    match nearest(&plain, table::broker().iter().copied()) {
        Some(known) => format!(": did you mean {known}?"),
        None => "; `tidelog config effective --all` lists all settings".to_owned(),
    }
}

/// Returns the rest of an error about an unknown setting of a topic or a group. It is empty if no name is similar.
pub(crate) fn did_you_mean(name: &str, settings: &'static [Setting]) -> String {
    nearest(&plain(name), settings.iter()).map_or_else(String::new, |known| format!(": did you mean {known}?"))
}

/// Returns true if a line of a file with this key was meant as a setting. Other lines may be parts of a secret value, such as
/// a private key whose lines do not end with a backslash, so no message may show them. Base64 has no dots.
pub(crate) fn is_name(key: &str) -> bool {
    key.contains('.') || nearest(&plain(key), table::broker().iter().copied()).is_some()
}

/// Returns the setting with the least edit distance, if the distance is small enough for a typing mistake.
fn nearest(name: &str, settings: impl Iterator<Item = &'static Setting>) -> Option<&'static str> {
    let distance = |known: &str| strsim::damerau_levenshtein(name, &plain(known));
    let best = settings.map(|setting| (distance(setting.name), setting.name)).min()?;
    (best.0 <= 2.max(name.len() / 4)).then_some(best.1)
}

/// Normalizes a name: dashes, underscores and capitals are typing mistakes too.
fn plain(name: &str) -> String {
    name.replace(['-', '_'], ".").to_lowercase()
}

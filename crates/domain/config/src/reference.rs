//! Builds the page `docs/reference/configuration.md` from the tables. A test checks that the page is current. `cargo
//! run -p config --example reference > docs/reference/configuration.md` writes the page.

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::change::is_fixed_at_start;
use crate::listeners::is_of_store;
use crate::setting::{Setting, Support, UpdateMode};
use crate::table;

/// Returns the whole page.
pub fn reference_page() -> String {
    let mut page = INTRODUCTION.to_owned();
    page += "\n## Broker settings\n";
    for (subject, settings) in table::BROKER_BY_SUBJECT {
        let working: Vec<_> = settings.iter().filter(|setting| setting.support == Support::Works).collect();
        if !working.is_empty() {
            section(&mut page, subject, &working, Columns::Broker);
        }
    }
    page += "\n## Topic settings\n\n";
    page += "All settings are accepted, even those without an effect, because scripts for Kafka set them. A topic \
             without its own value uses the broker's setting in the third column.\n\n";
    let shown: Vec<_> = table::TOPIC.iter().filter(|setting| !setting.internal).collect();
    rows(&mut page, &shown, Columns::Inheriting);
    page += "\n## Group settings\n\n";
    page += "These settings are for consumer groups of the new protocol (KIP-848), share groups, queues and streams \
             groups. Members of classic groups choose their own timeouts. The broker's settings `group.*.min.*` and \
             `group.*.max.*` limit the values, and a value outside of the limits is rejected. If new limits exclude \
             a stored value, the nearest allowed value is used.\n\n";
    let shown: Vec<_> = table::GROUP.iter().filter(|setting| !setting.internal).collect();
    rows(&mut page, &shown, Columns::Inheriting);
    grouped(&mut page, LATER, |effect| if let Support::Later(with) = effect { Some(with) } else { None });
    grouped(&mut page, IDLE, |effect| if let Support::Idle(reason) = effect { Some(reason) } else { None });
    grouped(&mut page, REJECTED, |effect| if let Support::Rejected(reason) = effect { Some(reason) } else { None });
    page
}

const INTRODUCTION: &str = "# Configuration

A broker needs no configuration. A setting can come from several sources, and the first one in this list wins:

1. its own flag: `--data-dir`, `--durability`, `--node-id`, `--listen HOST:PORT` (repeatable; sets `listeners`), `--advertise HOST:PORT` (sets `advertised.listeners`), `--cluster` (`cluster.nodes`), `--join` (`cluster.join`), `--cluster-listen` (`cluster.listen`), `--http`
2. `--set key=value`
3. an environment variable: `TIDELOG_`, then the key in capitals with `_` for dots and dashes
4. the configuration file
5. the default

Settings that are changed while a broker runs (`tidelog config set broker`, `kafka-configs --alter --entity-type brokers`) take precedence over all of these. `tidelog config effective --all` prints every setting with its value and its source. An unknown key or a bad value prevents the start, and the error suggests a fix.

The keys are Kafka's. In the file they can be flat or in tables:

```toml
data-dir = \"/var/lib/tidelog\"
num.partitions = 3

[log.retention]
hours = 24
check.interval.ms = 60000

# If one key begins with another, TOML needs quotes.
\"max.connections\" = 2000
\"max.connections.per.ip\" = 100
```

A file whose name ends in `.properties` is read in Kafka's own format. So `tidelog serve --config server.properties` accepts the file of a Kafka broker. Listeners in `controller.listener.names` are ignored. The log lists unknown settings, and settings without an effect, with the reason. A setting that is not safe to ignore, such as an authorizer, prevents the start. `log.dirs` must be a directory without Kafka's data.

Names, types, defaults and bounds are those of Apache Kafka 4.4.0, with these exceptions. Other defaults: `listeners` (this machine only), `max.decompressed.message.bytes` (smaller), `socket.listen.backlog.size` (larger), `log.dir` (see `data-dir`), and `node.id`, `process.roles`, `controller.listener.names` (which Kafka requires). Higher limits, for long jobs: `group.share.max.partition.max.record.locks`, `group.share.max.record.lock.duration.ms`, `group.share.partition.max.record.locks`, `group.share.record.lock.duration.ms`.

*Changes*: a **start** setting can only change when the broker starts. A **cluster** setting can change while the broker runs, for all brokers or for one. A **listener** setting can change while the broker runs, for one listener of one broker, with the prefix `listener.name.NAME.` and the name in lower case.

A listener can have its own settings, with the same prefix: those that begin with `ssl.` or `sasl.`, `connections.max.reauth.ms`, and the per-listener limits `max.connections` and `max.connection.creation.rate`. The limits can change while the broker runs, too.
";

const LATER: (&str, &str) = (
    "Accepted, takes effect later",
    "These settings are validated, stored and shown. They belong to features that this version does not have yet. \
     Their documentation in DescribeConfigs says so, and the broker logs those that are set when it starts.",
);

const IDLE: (&str, &str) = (
    "Accepted, without effect",
    "These settings are validated, stored and shown, so that configurations and scripts for Kafka work. They have no \
     effect in Tidelog. Their documentation in DescribeConfigs says so, and the broker logs those that are set when \
     it starts.",
);

const REJECTED: (&str, &str) = (
    "Refused",
    "These settings are shown with their defaults. Any other value is rejected, because it would promise something \
     that the broker does not do.",
);

#[derive(Clone, Copy)]
enum Columns {
    Broker,
    Inheriting,
    Short,
}

/// Appends the broker's settings with one kind of effect, grouped by reason.
fn grouped(page: &mut String, (title, explained): (&str, &str), reason: impl Fn(Support) -> Option<&'static str>) {
    let mut groups: BTreeMap<&str, Vec<&Setting>> = BTreeMap::new();
    for setting in table::broker() {
        if let Some(reason) = reason(setting.support) {
            groups.entry(reason).or_default().push(setting);
        }
    }
    page.push_str(&format!("\n## {title}\n\n{explained}\n"));
    for (reason, settings) in groups {
        section(page, &capitalized(reason), &settings, Columns::Short);
    }
}

fn section(page: &mut String, title: &str, settings: &[&Setting], columns: Columns) {
    page.push_str(&format!("\n### {title}\n\n"));
    rows(page, settings, columns);
}

fn rows(page: &mut String, settings: &[&Setting], columns: Columns) {
    page.push_str(match columns {
        Columns::Broker => "|setting|type|default|allowed|changes|what it does|\n|---|---|---|---|---|---|\n",
        Columns::Inheriting => {
            "|setting|type|broker's setting|default|allowed|effect|what it does|\n|---|---|---|---|---|---|---|\n"
        }
        Columns::Short => "|setting|type|default|what it is in Kafka|\n|---|---|---|---|\n",
    });
    for setting in settings {
        let (name, kind, default) = (setting.name, setting.kind.name().to_lowercase(), default_of(setting));
        let (allowed, doc) = (cell(&setting.rule.to_string()), cell(setting.doc));
        let written = match columns {
            Columns::Broker => {
                writeln!(page, "|`{name}`|{kind}|{default}|{allowed}|{}|{doc}|", changes(setting))
            }
            Columns::Inheriting => {
                let from: Vec<String> = setting.inherits.iter().map(|from| format!("`{}`", from.name)).collect();
                let effect = match setting.support {
                    Support::Works => "works".to_owned(),
                    Support::Later(with) => format!("later, with {with}"),
                    Support::Idle(reason) => format!("none: {reason}"),
                    Support::Rejected(reason) => format!("refused: {reason}"),
                };
                writeln!(page, "|`{name}`|{kind}|{}|{default}|{allowed}|{effect}|{doc}|", from.join(", "))
            }
            Columns::Short => writeln!(page, "|`{name}`|{kind}|{default}|{doc}|"),
        };
        written.expect("a string takes what is written to it");
    }
}

fn default_of(setting: &Setting) -> String {
    match setting.default {
        None => "unset".to_owned(),
        Some("") => "empty".to_owned(),
        Some(default) => format!("`{default}`"),
    }
}

fn changes(setting: &Setting) -> &'static str {
    match setting.mode {
        _ if is_of_store(setting) => "listener",
        _ if is_fixed_at_start(setting.name) => "start",
        UpdateMode::ReadOnly => "start",
        UpdateMode::ClusterWide => "cluster",
        UpdateMode::PerBroker => "broker",
    }
}

fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_in_the_documentation_is_the_one_made_of_the_tables() {
        let written = include_str!("../../../../docs/reference/configuration.md");
        assert!(
            written == reference_page(),
            "run: cargo run -p config --example reference > docs/reference/configuration.md"
        );
    }

    #[test]
    fn the_page_names_every_setting_that_is_shown() {
        let page = reference_page();
        for setting in table::broker().iter().copied().chain(table::TOPIC).chain(table::GROUP).filter(|it| !it.internal)
        {
            assert!(page.contains(&format!("|`{}`|", setting.name)), "{}", setting.name);
        }
    }
}

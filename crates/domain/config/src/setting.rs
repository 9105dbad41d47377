//! The definition of one setting: its name, type, default, bounds, and effect.

use std::borrow::Cow;

use crate::rule::Rule;

/// One setting. The tables of settings are constants (`crate::table`).
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Kafka's name, or Tidelog's own name if Kafka has no such setting.
    pub name: &'static str,
    /// The type of the values.
    pub kind: Kind,
    /// The default as text; `None` is Kafka's null.
    pub default: Option<&'static str>,
    /// The rule for values, in addition to the type.
    pub rule: Rule,
    /// The times at which the setting may change.
    pub mode: UpdateMode,
    /// Tells whether the setting has an effect in Tidelog.
    pub support: Support,
    /// One sentence of documentation for users.
    pub doc: &'static str,
    /// The broker settings that give the default of this topic or group setting, the strongest first.
    pub inherits: &'static [Inherit],
    /// True if the setting is described only when it is set. Kafka calls such settings internal.
    pub internal: bool,
}

/// A broker setting that gives the default of a topic's or group's setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inherit {
    /// The broker setting.
    pub name: &'static str,
    /// The factor that converts the broker setting's unit, for example 3,600,000 from hours to milliseconds.
    pub unit: i64,
}

/// The types of Kafka's `ConfigDef`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it all")]
pub enum Kind {
    Boolean,
    String,
    Int,
    Short,
    Long,
    Double,
    /// Elements separated by commas.
    List,
    /// The name of a Java class.
    Class,
    /// A secret text that is never shown.
    Password,
}

impl Kind {
    /// Returns the type's number in a DescribeConfigs response.
    pub fn code(self) -> i8 {
        match self {
            Kind::Boolean => 1,
            Kind::String => 2,
            Kind::Int => 3,
            Kind::Short => 4,
            Kind::Long => 5,
            Kind::Double => 6,
            Kind::List => 7,
            Kind::Class => 8,
            Kind::Password => 9,
        }
    }

    /// Returns the type's name in Kafka's error messages, in capitals.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Boolean => "BOOLEAN",
            Kind::String => "STRING",
            Kind::Int => "INT",
            Kind::Short => "SHORT",
            Kind::Long => "LONG",
            Kind::Double => "DOUBLE",
            Kind::List => "LIST",
            Kind::Class => "CLASS",
            Kind::Password => "PASSWORD",
        }
    }
}

/// The times at which a setting may change (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateMode {
    /// Only at start.
    ReadOnly,
    /// While running, for all brokers or for a single one.
    ClusterWide,
    /// While running, for one broker at a time.
    PerBroker,
}

/// Tells whether a setting has an effect in Tidelog. Each variant except the first one has a reason, which users are
/// told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// The setting does what its documentation says.
    Works,
    /// The setting is accepted and stored. It takes effect together with the named feature, which this version lacks.
    Later(&'static str),
    /// The setting is accepted, stored and shown, but it has nothing to control here.
    Idle(&'static str),
    /// Any value except the default is rejected.
    Rejected(&'static str),
}

impl Setting {
    /// Returns the documentation for DescribeConfigs. It also says if the setting has no effect.
    pub(crate) fn documentation(&self) -> Cow<'static, str> {
        match self.support {
            Support::Works | Support::Rejected(_) => self.doc.into(),
            Support::Later(with) => format!("{} It has no effect yet: it takes effect with {with}.", self.doc).into(),
            Support::Idle(reason) => format!("{} It has no effect in Tidelog: {reason}.", self.doc).into(),
        }
    }

    const fn new(name: &'static str, kind: Kind) -> Self {
        Setting {
            name,
            kind,
            default: None,
            rule: Rule::Any,
            mode: UpdateMode::ReadOnly,
            support: Support::Works,
            doc: "",
            inherits: &[],
            internal: false,
        }
    }

    pub(crate) const fn default(mut self, value: &'static str) -> Self {
        self.default = Some(value);
        self
    }

    pub(crate) const fn rule(mut self, rule: Rule) -> Self {
        self.rule = rule;
        self
    }

    pub(crate) const fn at_least(self, least: i64) -> Self {
        self.rule(Rule::AtLeast(least))
    }

    pub(crate) const fn between(self, least: i64, most: i64) -> Self {
        self.rule(Rule::Between(least, most))
    }

    pub(crate) const fn one_of(self, words: &'static [&'static str]) -> Self {
        self.rule(Rule::OneOf(words))
    }

    /// Allows changes while running, for the whole cluster.
    pub(crate) const fn cluster_wide(mut self) -> Self {
        self.mode = UpdateMode::ClusterWide;
        self
    }

    /// Allows changes while running, for one broker at a time.
    pub(crate) const fn per_broker(mut self) -> Self {
        self.mode = UpdateMode::PerBroker;
        self
    }

    pub(crate) const fn inherits(mut self, from: &'static [Inherit]) -> Self {
        self.inherits = from;
        self
    }

    pub(crate) const fn internal(mut self) -> Self {
        self.internal = true;
        self
    }

    pub(crate) const fn works(self, doc: &'static str) -> Self {
        self.support(Support::Works, doc)
    }

    pub(crate) const fn later(self, with: &'static str, doc: &'static str) -> Self {
        self.support(Support::Later(with), doc)
    }

    pub(crate) const fn idle(self, reason: &'static str, doc: &'static str) -> Self {
        self.support(Support::Idle(reason), doc)
    }

    pub(crate) const fn rejected(self, reason: &'static str, doc: &'static str) -> Self {
        self.support(Support::Rejected(reason), doc)
    }

    const fn support(mut self, support: Support, doc: &'static str) -> Self {
        self.support = support;
        self.doc = doc;
        self
    }
}

pub(crate) const fn boolean(name: &'static str) -> Setting {
    Setting::new(name, Kind::Boolean)
}

pub(crate) const fn string(name: &'static str) -> Setting {
    Setting::new(name, Kind::String)
}

pub(crate) const fn int(name: &'static str) -> Setting {
    Setting::new(name, Kind::Int)
}

pub(crate) const fn short(name: &'static str) -> Setting {
    Setting::new(name, Kind::Short)
}

pub(crate) const fn long(name: &'static str) -> Setting {
    Setting::new(name, Kind::Long)
}

pub(crate) const fn double(name: &'static str) -> Setting {
    Setting::new(name, Kind::Double)
}

pub(crate) const fn list(name: &'static str) -> Setting {
    Setting::new(name, Kind::List)
}

pub(crate) const fn class(name: &'static str) -> Setting {
    Setting::new(name, Kind::Class)
}

pub(crate) const fn password(name: &'static str) -> Setting {
    Setting::new(name, Kind::Password)
}

//! Errors about settings, with the error codes that clients get.

use model::ErrorCode;

use crate::load::suggest::did_you_mean;
use crate::origin::Origin;
use crate::table;

/// An error about a setting. The first variants have Kafka's words, because Kafka's tools print them. Errors at the
/// start of the broker name the key, the value, the origin and the fix.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A value of the wrong type, or out of range.
    #[error("Invalid value {value} for configuration {name}: {reason}")]
    Invalid {
        /// The setting.
        name: String,
        /// The given value.
        value: String,
        /// The reason in Kafka's words.
        reason: String,
    },
    /// A list with an empty element, such as `a,,b`.
    #[error("Configuration '{0}' values must not be empty.")]
    EmptyElement(String),
    /// An empty list for a setting that needs an element.
    #[error("Configuration '{0}' must not be empty. Valid values include: any non-empty value")]
    EmptyList(String),
    /// An unknown topic setting.
    #[error("Unknown topic config name: {0}{hint}", hint = did_you_mean(.0, table::TOPIC))]
    UnknownTopicSetting(String),
    /// An unknown group setting.
    #[error("Unknown group config name: {0}{hint}", hint = did_you_mean(.0, table::GROUP))]
    UnknownGroupSetting(String),
    /// A topic or group setting that conflicts with another setting, in Kafka's words.
    #[error("{0}")]
    Conflict(String),
    /// A value that Kafka accepts, but that asks for something Tidelog does not do.
    #[error("Invalid value {value} for configuration {name}: {reason}; leave it unset")]
    Unsupported {
        /// The setting.
        name: String,
        /// The given value.
        value: String,
        /// The reason for the rejection.
        reason: &'static str,
    },
    /// A topic with `remote.storage.enable`, in Kafka's words.
    #[error(
        "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
    )]
    NoTieredStorage,
    /// More text than [`MAX_SETTINGS_BYTES`](crate::MAX_SETTINGS_BYTES) for one topic, broker, group or subscription.
    #[error("settings of {bytes} bytes exceed the limit of {most} bytes for one resource: set fewer or shorter ones")]
    TooMuch {
        /// The size of the settings, names included.
        bytes: usize,
        /// The limit.
        most: usize,
    },
    /// An unknown broker setting in a change while running. Tidelog has no plug-ins that might read it.
    #[error("Unknown broker config name: {name}{hint}")]
    UnknownDynamicSetting {
        /// The name as it was written.
        name: String,
        /// The suggested name, as the rest of the sentence.
        hint: String,
    },
    /// An error that Kafka reports as an invalid request, not as an invalid setting, in Kafka's words.
    #[error("{0}")]
    Request(String),
    /// An impossible change of a broker's setting, in Kafka's words.
    #[error("{0}")]
    BrokerChange(String),

    /// An unknown broker setting at start.
    #[error("unknown setting {name} ({origin}){hint}")]
    UnknownSetting {
        /// The name as it was written.
        name: String,
        /// The origin of the setting.
        origin: Origin,
        /// The suggested name, as the rest of the sentence.
        hint: String,
    },
    /// A bad value at start.
    #[error("{name} = {value} ({origin}): {reason}")]
    BadValue {
        /// The setting.
        name: String,
        /// The given value. A password is shown as stars.
        value: String,
        /// The origin of the value.
        origin: Origin,
        /// The problem and the fix.
        reason: String,
    },
    /// A configuration file that is not valid TOML.
    #[error("{path}:{line}: {reason}")]
    File {
        /// The file.
        path: String,
        /// The line, from 1.
        line: usize,
        /// The parser's message.
        reason: String,
    },
}

impl ConfigError {
    /// Returns the error code for clients: INVALID_REQUEST or INVALID_CONFIG, as Kafka has it for the same error.
    pub fn code(&self) -> ErrorCode {
        match self {
            ConfigError::BrokerChange(_) | ConfigError::Request(_) | ConfigError::BadValue { .. } => {
                ErrorCode::InvalidRequest
            }
            _ => ErrorCode::InvalidConfig,
        }
    }
}

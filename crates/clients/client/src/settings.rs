//! Settings of topics, brokers and other resources (DescribeConfigs, IncrementalAlterConfigs).

use std::collections::BTreeMap;
use std::fmt;

use model::{BrokerId, ErrorCode};
use wire::StrBytes;
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest, Request};

use crate::topics::text;
use crate::{Client, ClientError};

/// A resource that has settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    /// A topic.
    Topic(String),
    /// One broker.
    Broker(BrokerId),
    /// The cluster-wide defaults, for brokers without a value of their own.
    AllBrokers,
    /// The log levels of one broker.
    Loggers(BrokerId),
    /// A subscription to client metrics (KIP-714).
    ClientMetrics(String),
    /// A group.
    Group(String),
}

/// The source of a value, in the order of KIP-226.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingSource {
    /// Set on the topic.
    Topic,
    /// Set on the broker while it ran.
    Broker,
    /// Set for all brokers while they ran.
    AllBrokers,
    /// Given when the broker started.
    Start,
    /// The built-in default.
    Default,
    /// A log level that was set while the broker ran.
    Logger,
    /// Set on the subscription.
    ClientMetrics,
    /// Set on the group.
    Group,
    /// A source that this client does not know.
    Unknown,
}

/// A setting and its current value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Kafka's name of the setting.
    pub name: String,
    /// The value. `None` if it is secret, or if there is no value.
    pub value: Option<String>,
    /// The source of the value.
    pub source: SettingSource,
    /// True if the setting can only change when the broker starts.
    pub is_read_only: bool,
    /// True if the value is never shown.
    pub is_secret: bool,
    /// Kafka's name for the type of the value.
    pub kind: &'static str,
    /// The documentation.
    pub about: Option<String>,
}

/// A change of one setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingChange {
    /// Kafka's name of the setting.
    pub name: String,
    /// The new value. `None` removes the setting.
    pub value: Option<String>,
}

/// A change of one value. `Append` and `Subtract` are for the elements of lists.
pub(crate) enum Change {
    Set(String),
    Delete,
    Append(String),
    Subtract(String),
}

impl Resource {
    /// Returns Kafka's number of the resource type (`ConfigResource.Type`).
    fn kind(&self) -> i8 {
        match self {
            Resource::Topic(_) => 2,
            Resource::Broker(_) | Resource::AllBrokers => 4,
            Resource::Loggers(_) => 8,
            Resource::ClientMetrics(_) => 16,
            Resource::Group(_) => 32,
        }
    }

    fn name(&self) -> String {
        match self {
            Resource::Topic(name) | Resource::ClientMetrics(name) | Resource::Group(name) => name.clone(),
            Resource::Broker(id) | Resource::Loggers(id) => id.to_string(),
            Resource::AllBrokers => String::new(),
        }
    }

    /// Returns the broker that must answer, if only one can.
    fn broker(&self) -> Option<BrokerId> {
        match self {
            Resource::Broker(id) | Resource::Loggers(id) => Some(*id),
            _ => None,
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name}"),
            Resource::Broker(id) => write!(f, "broker {id}"),
            Resource::AllBrokers => write!(f, "all brokers"),
            Resource::Loggers(id) => write!(f, "the loggers of broker {id}"),
            Resource::ClientMetrics(name) => write!(f, "client metrics {name}"),
            Resource::Group(name) => write!(f, "group {name}"),
        }
    }
}

impl SettingSource {
    /// Returns a short name for users.
    pub fn name(self) -> &'static str {
        match self {
            SettingSource::Topic => "topic",
            SettingSource::Broker => "broker",
            SettingSource::AllBrokers => "all brokers",
            SettingSource::Start => "broker's start",
            SettingSource::Default => "default",
            SettingSource::Logger => "logger",
            SettingSource::ClientMetrics => "client metrics",
            SettingSource::Group => "group",
            SettingSource::Unknown => "unknown",
        }
    }

    /// Converts a number of `DescribeConfigsResponse.ConfigSource`.
    fn from_code(code: i8) -> Self {
        match code {
            1 => SettingSource::Topic,
            2 => SettingSource::Broker,
            3 => SettingSource::AllBrokers,
            4 => SettingSource::Start,
            5 => SettingSource::Default,
            6 => SettingSource::Logger,
            7 => SettingSource::ClientMetrics,
            8 => SettingSource::Group,
            _ => SettingSource::Unknown,
        }
    }
}

impl Client {
    /// Returns all settings of `resource`, by name.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownTopic`], or the broker's error.
    pub async fn settings(&self, resource: &Resource) -> Result<Vec<Setting>, ClientError> {
        self.find_settings(resource, None).await
    }

    /// Returns one setting of a resource, or `None` if it has no such setting.
    ///
    /// # Errors
    /// Returns the broker's error.
    pub async fn setting(&self, resource: &Resource, name: &str) -> Result<Option<Setting>, ClientError> {
        Ok(self.find_settings(resource, Some(vec![text(name)])).await?.pop())
    }

    /// Returns the given settings of many topics, keyed by topic and then by setting name. Omits topics that the user
    /// may not see.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn settings_of_topics(
        &self,
        topics: &[String],
        names: &[&str],
    ) -> Result<BTreeMap<String, BTreeMap<String, String>>, ClientError> {
        let values = |all: Vec<Setting>| all.into_iter().filter_map(|it| Some((it.name, it.value?))).collect();
        let described = self.describe_topic_settings(topics, names).await?.into_iter();
        Ok(described.filter_map(|(topic, settings)| Some((topic, values(settings.ok()?)))).collect())
    }

    /// Returns the given settings of each topic, or the topic's error. Without `names`, it returns all settings.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn describe_topic_settings(
        &self,
        topics: &[String],
        names: &[&str],
    ) -> Result<BTreeMap<String, Result<Vec<Setting>, ErrorCode>>, ClientError> {
        let names: Vec<StrBytes> = names.iter().map(|name| text(name)).collect();
        let described = topics.iter().map(|topic| {
            DescribeConfigsResource::default()
                .with_resource_type(Resource::Topic(String::new()).kind())
                .with_resource_name(text(topic))
                .with_configuration_keys((!names.is_empty()).then(|| names.clone()))
        });
        let request = DescribeConfigsRequest::default().with_resources(described.collect());
        let results = self.call_any(&request).await?.results.into_iter().map(|result| {
            let settings = match ErrorCode::from_code(result.error_code) {
                ErrorCode::None => Ok(result.configs.iter().map(setting).collect()),
                error => Err(error),
            };
            (result.resource_name.to_string(), settings)
        });
        Ok(results.collect())
    }

    async fn find_settings(
        &self,
        resource: &Resource,
        names: Option<Vec<StrBytes>>,
    ) -> Result<Vec<Setting>, ClientError> {
        let described = DescribeConfigsResource::default()
            .with_resource_type(resource.kind())
            .with_resource_name(text(&resource.name()))
            .with_configuration_keys(names);
        let request =
            DescribeConfigsRequest::default().with_resources(vec![described]).with_include_documentation(true);
        let result = self.call_owner(resource, &request).await?.results.into_iter().next();
        let result = result.ok_or_else(|| ClientError::Invalid("an empty response to DescribeConfigs".to_owned()))?;
        let what = || format!("describing the settings of {resource}");
        self.check_setting(resource, result.error_code, what, result.error_message.as_ref()).await?;
        let mut settings: Vec<Setting> = result.configs.iter().map(setting).collect();
        settings.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(settings)
    }

    /// Changes settings of `resource`. Either all changes are made or none (KIP-339). With `only_check`, the broker
    /// only checks them.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownTopic`], or the broker's error, for example for a value out of range.
    pub async fn change_settings(
        &self,
        resource: &Resource,
        changes: &[SettingChange],
        only_check: bool,
    ) -> Result<(), ClientError> {
        let change = |change: &SettingChange| {
            let new_value = change.value.clone().map_or(Change::Delete, Change::Set);
            (change.name.clone(), new_value)
        };
        self.alter_settings(resource, &changes.iter().map(change).collect::<Vec<_>>(), only_check).await
    }

    /// Does the same as [`change_settings`](Self::change_settings), also for elements of lists.
    pub(crate) async fn alter_settings(
        &self,
        resource: &Resource,
        changes: &[(String, Change)],
        only_check: bool,
    ) -> Result<(), ClientError> {
        let configs = changes.iter().map(|(name, change)| {
            let (operation, value) = match change {
                Change::Set(value) => (0, Some(value)),
                Change::Delete => (1, None),
                Change::Append(value) => (2, Some(value)),
                Change::Subtract(value) => (3, Some(value)),
            };
            let value = value.map(|value| text(value));
            AlterableConfig::default().with_name(text(name)).with_config_operation(operation).with_value(value)
        });
        let altered = AlterConfigsResource::default()
            .with_resource_type(resource.kind())
            .with_resource_name(text(&resource.name()))
            .with_configs(configs.collect());
        let request =
            IncrementalAlterConfigsRequest::default().with_resources(vec![altered]).with_validate_only(only_check);
        let response = match resource.broker() {
            None if !only_check => self.call_controller(&request).await?,
            _ => self.call_owner(resource, &request).await?,
        };
        let result = response.responses.into_iter().next();
        let result = result.ok_or_else(|| ClientError::Invalid("an empty response to AlterConfigs".to_owned()))?;
        let what = || format!("changing the settings of {resource}");
        self.check_setting(resource, result.error_code, what, result.error_message.as_ref()).await
    }

    /// Sends a request to the broker that owns the resource, or to any broker.
    async fn call_owner<R: Request>(&self, resource: &Resource, request: &R) -> Result<R::Response, ClientError> {
        let Some(broker) = resource.broker() else { return self.call_any(request).await };
        let brokers = self.live_brokers().await?;
        if !brokers.contains(&broker) {
            let known: Vec<String> = brokers.iter().map(ToString::to_string).collect();
            return Err(ClientError::Invalid(format!(
                "there is no broker {broker}; the cluster has {}",
                known.join(", ")
            )));
        }
        self.broker(broker).await?.call(request).await
    }

    async fn check_setting(
        &self,
        resource: &Resource,
        code: i16,
        what: impl FnOnce() -> String,
        message: Option<&StrBytes>,
    ) -> Result<(), ClientError> {
        match resource {
            Resource::Topic(name) if ErrorCode::from_code(code) == ErrorCode::UnknownTopicOrPartition => {
                Err(self.unknown_topic(name).await)
            }
            _ => ClientError::check(code, what, message),
        }
    }
}

fn setting(described: &DescribeConfigsResourceResult) -> Setting {
    Setting {
        name: described.name.to_string(),
        value: described.value.as_ref().map(StrBytes::to_string),
        source: SettingSource::from_code(described.config_source),
        is_read_only: described.read_only,
        is_secret: described.is_sensitive,
        kind: kind(described.config_type),
        about: described.documentation.as_ref().map(StrBytes::to_string).filter(|text| !text.is_empty()),
    }
}

/// Converts a number of `DescribeConfigsResponse.ConfigType`.
fn kind(code: i8) -> &'static str {
    match code {
        1 => "boolean",
        2 => "string",
        3 => "int",
        4 => "short",
        5 => "long",
        6 => "double",
        7 => "list",
        8 => "class",
        9 => "password",
        _ => "unknown",
    }
}

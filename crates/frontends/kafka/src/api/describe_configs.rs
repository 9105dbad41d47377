//! DescribeConfigs (key 32), versions 1 to 4 (KIP-133, KIP-226): returns the settings of topics, brokers, loggers,
//! groups, and client metrics subscriptions.
//!
//! | version | change |
//! |---|---|
//! | 3 | the response has the type of each setting, and its documentation if the client asks (KIP-569) |

use config::QUEUE_SOURCE;
use config::{
    BrokerConfig, Described, describe_broker, describe_client_metrics, describe_cluster_default, describe_group,
    describe_topic,
};
use controller::{ClusterImage, Rejection, Resource, Settings};
use model::{BrokerId, ErrorCode, TopicName};
use security::Operation::{Describe, DescribeConfigs};
use settings::resource_type::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

/// Kafka's message for an unknown resource type.
const UNKNOWN_TYPE: &str = "This most likely occurs because of a request being malformed by the client library or the \
                            message was sent to an incompatible broker. See the broker logs for more details.";

pub(crate) fn guard(request: &mut DescribeConfigsRequest, access: &Access) -> Guard<DescribeConfigsResponse> {
    let right = |it: &DescribeConfigsResource| {
        // Whoever may read a topic must be able to see that it is a queue, which a look would empty.
        let asks_for_queue = it.resource_type == TOPIC
            && matches!(it.configuration_keys.as_deref(), Some([key]) if key.as_str() == QUEUE_SOURCE);
        let operation = if asks_for_queue { Describe } else { DescribeConfigs };
        access.settings(operation, it.resource_type, &it.resource_name)
    };
    let rejected = |it, error| result(it, error, denial_message(error));
    access.remove(&mut request.resources, right, rejected, |response| &mut response.results)
}

/// Returns the settings of resources. Each resource succeeds or fails by itself.
pub(crate) async fn handle(context: Context, request: DescribeConfigsRequest) -> DescribeConfigsResponse {
    let image = context.broker.image();
    let (synonyms, documentation) = (request.include_synonyms, request.include_documentation);
    let results = request.resources.into_iter().map(|resource| match describe(&context, &image, &resource) {
        Ok(settings) => {
            let settings = settings.into_iter().filter(|setting| is_requested(&resource, setting));
            let settings = settings.map(|setting| answer(setting, synonyms, documentation)).collect();
            result(resource, ErrorCode::None, "").with_configs(settings)
        }
        Err(rejection) => result(resource, rejection.code, rejection.message),
    });
    DescribeConfigsResponse::default().with_results(results.collect())
}

fn result(resource: DescribeConfigsResource, error: ErrorCode, reason: impl Into<String>) -> DescribeConfigsResult {
    DescribeConfigsResult::default()
        .with_resource_type(resource.resource_type)
        .with_resource_name(resource.resource_name)
        .with_error_code(error.code())
        .with_error_message(Some(text(reason)))
}

fn describe(
    context: &Context,
    image: &ClusterImage,
    requested: &DescribeConfigsResource,
) -> Result<Vec<Described>, Rejection> {
    let config = context.broker.config();
    let me = context.broker.id();
    let name = requested.resource_name.as_str();
    let nothing = Settings::new();
    let set = |resource: Resource| image.settings(&resource).unwrap_or(&nothing).clone();
    match requested.resource_type {
        TOPIC => describe_topic_named(image, name, &config),
        BROKER if name.is_empty() => Ok(describe_cluster_default(&config)),
        BROKER => match broker_id(name)? {
            id if id == me => Ok(describe_broker(&config)),
            id => Err(Rejection::invalid_request(format!(
                "Unexpected broker id, expected {me} or empty string, but received {id}"
            ))),
        },
        BROKER_LOGGER if name.is_empty() => Err(Rejection::invalid_request("Broker id must not be empty")),
        BROKER_LOGGER => match broker_id(name)? {
            id if id == me => Ok(context.broker.settings.describe_loggers()),
            id => Err(Rejection::invalid_request(format!("Unexpected broker id, expected {me} but received {id}"))),
        },
        CLIENT_METRICS if name.is_empty() => {
            Err(Rejection::invalid_request("Client metrics subscription name must not be empty"))
        }
        CLIENT_METRICS => Ok(describe_client_metrics(&set(Resource::ClientMetrics(name.to_owned())))),
        GROUP if name.is_empty() => Err(Rejection::invalid_request("Group name must not be empty")),
        GROUP => Ok(describe_group(&set(Resource::Group(name.to_owned())), &config)),
        _ => Err(Rejection::invalid_request(UNKNOWN_TYPE)),
    }
}

fn describe_topic_named(image: &ClusterImage, name: &str, config: &BrokerConfig) -> Result<Vec<Described>, Rejection> {
    let name =
        TopicName::parse(name).map_err(|err| Rejection::new(ErrorCode::InvalidTopicException, err.to_string()))?;
    match image.topic(name.as_str()) {
        Some(topic) => Ok(describe_topic(&topic.configs, config)),
        None => {
            Err(Rejection::new(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition."))
        }
    }
}

fn broker_id(name: &str) -> Result<BrokerId, Rejection> {
    let no_number = |_| Rejection::invalid_request(format!("Broker id must be an integer, but it is: {name}"));
    name.parse().map(BrokerId).map_err(no_number)
}

/// Returns true if the client asked for this setting. A null or empty list asks for all.
fn is_requested(resource: &DescribeConfigsResource, setting: &Described) -> bool {
    let keys = resource.configuration_keys.as_ref().filter(|keys| !keys.is_empty());
    keys.is_none_or(|keys| keys.iter().any(|key| key.as_str() == setting.name))
}

fn answer(setting: Described, with_synonyms: bool, with_documentation: bool) -> DescribeConfigsResourceResult {
    let synonyms = setting.synonyms.into_iter().filter(|_| with_synonyms).map(|synonym| {
        DescribeConfigsSynonym::default()
            .with_name(text(synonym.name))
            .with_value(synonym.value.map(text))
            .with_source(synonym.source as i8)
    });
    DescribeConfigsResourceResult::default()
        .with_name(text(setting.name))
        .with_value(setting.value.map(text))
        .with_read_only(setting.read_only)
        .with_config_source(setting.source as i8)
        .with_is_sensitive(setting.sensitive)
        .with_synonyms(synonyms.collect())
        .with_config_type(setting.kind.map_or(0, |kind| kind.code()))
        .with_documentation(setting.documentation.filter(|_| with_documentation).map(text))
}

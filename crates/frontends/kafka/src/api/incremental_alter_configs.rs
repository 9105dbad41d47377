//! IncrementalAlterConfigs (key 44), versions 0 and 1 (KIP-339): sets or resets settings, and adds to or removes from
//! lists.
//!
//! The versions differ only in their encoding.

use controller::Rejection;
use security::Operation::AlterConfigs;
use settings::{ConfigChange, Operation};
use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use wire::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::text::{string, text};

pub(crate) fn guard(
    request: &mut IncrementalAlterConfigsRequest,
    access: &Access,
) -> Guard<IncrementalAlterConfigsResponse> {
    let right = |it: &AlterConfigsResource| access.settings(AlterConfigs, it.resource_type, &it.resource_name);
    let rejected = |it, error| answer(it, Err(Rejection::new(error, denial_message(error))));
    access.remove(&mut request.resources, right, rejected, |response| &mut response.responses)
}

/// Changes settings. Each resource succeeds or fails by itself.
pub(crate) async fn handle(
    context: Context,
    request: IncrementalAlterConfigsRequest,
) -> Result<IncrementalAlterConfigsResponse, Close> {
    let changes: Vec<ConfigChange> = request.resources.iter().map(change).collect();
    let results = context.broker.settings.alter(context.client(), &changes, request.validate_only).await?;
    let responses = request.resources.into_iter().zip(results).map(|(resource, result)| answer(resource, result));
    Ok(IncrementalAlterConfigsResponse::default().with_responses(responses.collect()))
}

fn answer(resource: AlterConfigsResource, result: Result<(), Rejection>) -> AlterConfigsResourceResponse {
    let response = AlterConfigsResourceResponse::default()
        .with_resource_type(resource.resource_type)
        .with_resource_name(resource.resource_name);
    match result {
        Ok(()) => response.with_error_message(None),
        Err(err) => response.with_error_code(err.code.code()).with_error_message(Some(text(err.message))),
    }
}

fn change(resource: &AlterConfigsResource) -> ConfigChange {
    ConfigChange {
        kind: resource.resource_type,
        name: string(&resource.resource_name),
        replace: false,
        settings: resource.configs.iter().map(|setting| (string(&setting.name), operation(setting))).collect(),
    }
}

fn operation(setting: &AlterableConfig) -> Operation {
    let value = setting.value.as_ref().map(string);
    match setting.config_operation {
        0 => Operation::Set(value),
        1 => Operation::Delete,
        2 => Operation::Append(value),
        3 => Operation::Subtract(value),
        other => Operation::Unknown(other),
    }
}

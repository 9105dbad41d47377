//! AlterConfigs (key 33), versions 0 to 2: replaces all settings of a resource. Old clients use it. It supports the
//! same resources as IncrementalAlterConfigs, except loggers.
//!
//! The versions differ only in their encoding.

use controller::Rejection;
use security::Operation::AlterConfigs;
use settings::{ConfigChange, Operation};
use wire::messages::alter_configs_request::AlterConfigsResource;
use wire::messages::alter_configs_response::AlterConfigsResourceResponse;
use wire::messages::{AlterConfigsRequest, AlterConfigsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::text::{string, text};

pub(crate) fn guard(request: &mut AlterConfigsRequest, access: &Access) -> Guard<AlterConfigsResponse> {
    let right = |it: &AlterConfigsResource| access.settings(AlterConfigs, it.resource_type, &it.resource_name);
    let rejected = |it, error| answer(it, Err(Rejection::new(error, denial_message(error))));
    access.remove(&mut request.resources, right, rejected, |response| &mut response.responses)
}

/// Replaces settings. Each resource succeeds or fails by itself.
pub(crate) async fn handle(context: Context, request: AlterConfigsRequest) -> Result<AlterConfigsResponse, Close> {
    let change = |resource: &AlterConfigsResource| ConfigChange {
        kind: resource.resource_type,
        name: string(&resource.resource_name),
        replace: true,
        settings: resource
            .configs
            .iter()
            .map(|setting| (string(&setting.name), Operation::Set(setting.value.as_ref().map(string))))
            .collect(),
    };
    let changes: Vec<ConfigChange> = request.resources.iter().map(change).collect();
    let results = context.broker.settings.alter(context.client(), &changes, request.validate_only).await?;
    let responses = request.resources.into_iter().zip(results).map(|(resource, result)| answer(resource, result));
    Ok(AlterConfigsResponse::default().with_responses(responses.collect()))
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

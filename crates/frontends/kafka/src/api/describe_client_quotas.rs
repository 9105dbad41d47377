//! DescribeClientQuotas (key 48), versions 0 and 1 (KIP-546).
//!
//! The versions differ only in their encoding.

use std::collections::BTreeMap;

use model::ErrorCode;
use security::Operation::DescribeConfigs;
use security::{Named, QuotaEntity};
use wire::messages::describe_client_quotas_request::ComponentData;
use wire::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use wire::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::hosts::look_up_hosts;
use crate::request::text::{string, text};

/// The values of `match_type`.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

/// The parts that an entity must have, by Kafka's names. `None` stands for any name.
type Filter = BTreeMap<String, Option<Named>>;

pub(crate) fn guard(_: &mut DescribeClientQuotasRequest, access: &Access) -> Guard<DescribeClientQuotasResponse> {
    Guard::require(access.cluster(DescribeConfigs), |error| rejected(error, denial_message(error)))
}

/// Returns the quotas that a filter chooses.
pub(crate) async fn handle(context: Context, mut request: DescribeClientQuotasRequest) -> DescribeClientQuotasResponse {
    let hosts = request.components.iter_mut().filter(|component| component.entity_type.as_str() == "ip");
    look_up_hosts(hosts.filter_map(|host| host._match.as_mut())).await;
    let filter = match filter(&request.components) {
        Ok(filter) => filter,
        Err((error, reason)) => return rejected(error, reason),
    };
    let image = context.broker.image();
    let chosen = image.quotas().iter().filter(|(entity, _)| matches(entity, &filter, request.strict));
    let entries = chosen.map(|(entity, rates)| {
        let parts = entity.parts().map(|(kind, name)| {
            let name = match name {
                Named::Default => None,
                Named::One(name) => Some(text(name.as_str())),
            };
            EntityData::default().with_entity_type(text(kind)).with_entity_name(name)
        });
        let values =
            rates.iter().map(|(name, rate)| ValueData::default().with_key(text(name.as_str())).with_value(*rate));
        EntryData::default().with_entity(parts.collect()).with_values(values.collect())
    });
    DescribeClientQuotasResponse::default().with_error_message(None).with_entries(Some(entries.collect()))
}

fn rejected(error: ErrorCode, reason: impl Into<String>) -> DescribeClientQuotasResponse {
    let rejected = DescribeClientQuotasResponse::default().with_error_code(error.code()).with_entries(None);
    rejected.with_error_message(Some(text(reason)))
}

/// Reads the request's filter. Errors have Kafka's words.
fn filter(components: &[ComponentData]) -> Result<Filter, (ErrorCode, String)> {
    let invalid = |reason: String| (ErrorCode::InvalidRequest, reason);
    let mut filter = Filter::new();
    for component in components {
        let kind = string(&component.entity_type);
        if kind.is_empty() {
            return Err(invalid("Invalid empty entity type.".to_owned()));
        }
        if filter.contains_key(&kind) {
            return Err(invalid(format!("Entity type {kind} cannot appear more than once in the filter.")));
        }
        if !QuotaEntity::TYPES.contains(&kind.as_str()) {
            return Err((ErrorCode::UnsupportedVersion, format!("Unsupported entity type {kind}")));
        }
        let requested = match (component.match_type, &component._match) {
            (EXACT, Some(name)) => Some(Named::One(string(name))),
            (EXACT, None) => {
                return Err(invalid("Request specified MATCH_TYPE_EXACT, but set match string to null.".to_owned()));
            }
            (DEFAULT, None) => Some(Named::Default),
            (ANY, None) => None,
            (DEFAULT | ANY, Some(_)) => {
                let name = if component.match_type == DEFAULT { "DEFAULT" } else { "SPECIFIED" };
                return Err(invalid(format!(
                    "Request specified MATCH_TYPE_{name}, but also specified a match string."
                )));
            }
            (unknown, _) => return Err(invalid(format!("Unknown match type {unknown}"))),
        };
        filter.insert(kind, requested);
    }
    if filter.contains_key("ip") && filter.len() > 1 {
        let reason = "Invalid entity filter component combination. IP filter component should not be used with user or \
                   clientId filter component.";
        return Err(invalid(reason.to_owned()));
    }
    Ok(filter)
}

/// Returns true if an entity has all parts of the filter, and with `strict` no others.
fn matches(entity: &QuotaEntity, filter: &Filter, strict: bool) -> bool {
    let has = |(kind, requested): (&String, &Option<Named>)| {
        let part = entity.part(kind).and_then(Option::as_ref);
        part.is_some_and(|part| requested.as_ref().is_none_or(|requested| requested == part))
    };
    filter.iter().all(has) && (!strict || entity.parts().count() == filter.len())
}

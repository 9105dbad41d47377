//! AlterClientQuotas (key 49), versions 0 and 1 (KIP-546).
//!
//! The versions differ only in their encoding.

use std::collections::BTreeSet;

use controller::QuotaChange;
use model::ErrorCode;
use security::Operation::AlterConfigs;
use security::{InvalidQuota, Named, QuotaEntity, QuotaKind};
use wire::messages::alter_client_quotas_request::EntryData;
use wire::messages::alter_client_quotas_response::{EntityData, EntryData as Altered};
use wire::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::hosts::look_up_hosts;
use crate::request::text::{string, text};

pub(crate) fn guard(request: &mut AlterClientQuotasRequest, access: &Access) -> Guard<AlterClientQuotasResponse> {
    Guard::require(access.cluster(AlterConfigs), |error| {
        let entries =
            request.entries.iter().map(|entry| altered(entry, Some((error, denial_message(error).to_owned()))));
        AlterClientQuotasResponse::default().with_entries(entries.collect())
    })
}

/// Sets and removes quotas. Each entity succeeds or fails by itself.
pub(crate) async fn handle(
    context: Context,
    request: AlterClientQuotasRequest,
) -> Result<AlterClientQuotasResponse, Close> {
    let mut seen = BTreeSet::new();
    let mut changes = Vec::new();
    let mut plan = |entry: &EntryData| {
        let (entity, of_entity) = plan(entry)?;
        if !seen.insert(entity) {
            return Err(InvalidQuota("Ignoring duplicate entity".to_owned()));
        }
        changes.extend(of_entity);
        Ok(())
    };
    let mut entries = request.entries.clone(); // the response has the names of the request
    let parts = entries.iter_mut().flat_map(|entry| &mut entry.entity);
    let hosts = parts.filter(|part| part.entity_type.as_str() == "ip");
    look_up_hosts(hosts.filter_map(|host| host.entity_name.as_mut())).await;
    let checked: Vec<Result<(), InvalidQuota>> = entries.iter().map(&mut plan).collect();
    let done = if changes.is_empty() || request.validate_only {
        Ok(())
    } else {
        context.broker.metadata.change_quotas(context.client(), changes).await?
    };
    let entries = request.entries.iter().zip(checked).map(|(entry, checked)| {
        let rejected = match (checked, &done) {
            (Err(err), _) => Some((ErrorCode::InvalidRequest, err.to_string())),
            (Ok(()), Err(err)) => Some((err.code, err.message.clone())),
            (Ok(()), Ok(())) => None,
        };
        altered(entry, rejected)
    });
    Ok(AlterClientQuotasResponse::default().with_entries(entries.collect()))
}

/// Builds the result for one entity.
fn altered(entry: &EntryData, rejected: Option<(ErrorCode, String)>) -> Altered {
    let parts = entry.entity.iter().map(|part| {
        EntityData::default().with_entity_type(part.entity_type.clone()).with_entity_name(part.entity_name.clone())
    });
    let altered = Altered::default().with_entity(parts.collect());
    match rejected {
        None => altered.with_error_message(None),
        Some((error, reason)) => altered.with_error_code(error.code()).with_error_message(Some(text(reason))),
    }
}

/// Checks the changes for one entity as Kafka does.
fn plan(entry: &EntryData) -> Result<(QuotaEntity, Vec<QuotaChange>), InvalidQuota> {
    let parts = entry.entity.iter().map(|part| {
        let name = part.entity_name.as_ref().map_or(Named::Default, |name| Named::One(string(name)));
        (string(&part.entity_type), name)
    });
    let entity = QuotaEntity::from_parts(parts)?;
    let mut names = BTreeSet::new();
    let mut changes = Vec::new();
    for change in &entry.ops {
        let name = string(&change.key);
        if !names.insert(name.clone()) {
            return Err(InvalidQuota(format!("Duplicate quota key {name} not updating quota for this entity")));
        }
        let rate = (!change.remove).then_some(change.value);
        if let Some(rate) = rate {
            let kind = QuotaKind::from_name(&name).filter(|kind| entity.has(*kind));
            kind.ok_or_else(|| InvalidQuota(format!("Invalid configuration key {name}")))?.check(rate)?;
        }
        changes.push(QuotaChange { entity: entity.clone(), name, rate });
    }
    Ok((entity, changes))
}

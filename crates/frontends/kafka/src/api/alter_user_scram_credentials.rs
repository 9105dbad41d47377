//! AlterUserScramCredentials (key 51), version 0 (KIP-554). Clients send salted passwords, and the cluster keeps hashes of
//! them.

use std::collections::{BTreeMap, BTreeSet};

use controller::{ClusterImage, Rejection, SubmitError, UserChange};
use model::ErrorCode;
use security::Operation::Alter;
use security::{Credential, ENDS_TOKENS, Scram};
use wire::StrBytes;
use wire::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use wire::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::{string, text};

type Rejected = (ErrorCode, String);

pub(crate) fn guard(
    request: &mut AlterUserScramCredentialsRequest,
    access: &Access,
) -> Guard<AlterUserScramCredentialsResponse> {
    Guard::require(access.cluster(Alter), |error| {
        let deletions = request.deletions.iter();
        let upsertions = request.upsertions.iter();
        let users = deletions.map(|it| &it.name).chain(upsertions.map(|it| &it.name));
        respond(users.map(|user| (user.clone(), Err((error, denial_message(error).to_owned())))).collect())
    })
}

/// Changes passwords. There is one result for each user.
pub(crate) async fn handle(
    context: Context,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let deletions = request.deletions.iter().map(|it| (&it.name, it.mechanism, None));
    let upsertions = request.upsertions.iter().map(|it| (&it.name, it.mechanism, Some(it)));
    let (mut results, mut changes) = (BTreeMap::<StrBytes, Result<(), Rejected>>::new(), Vec::new());
    let mut seen = BTreeSet::new();
    for (user, mechanism, upsertion) in deletions.chain(upsertions) {
        // As in Kafka, not even two mechanisms of one user.
        let planned = if seen.insert(user) {
            plan(user, mechanism, upsertion)
        } else {
            let err = "A user credential cannot be altered twice in the same request";
            Err((ErrorCode::DuplicateResource, err.to_owned()))
        };
        let result = results.entry(user.clone()).or_insert(Ok(()));
        match planned {
            Ok(change) => changes.push((user.clone(), change)),
            Err(rejected) => *result = Err(rejected),
        }
    }
    changes.retain(|(user, _)| results.get(user).is_some_and(Result::is_ok));
    let (users, changes): (Vec<_>, Vec<_>) = changes.into_iter().unzip();
    if !changes.is_empty() {
        let before = context.broker.image();
        let ends_tokens = request.unknown_tagged_fields.contains_key(&ENDS_TOKENS);
        let done = match change(&context, changes.clone(), ends_tokens).await {
            Ok(done) => done.into_iter().map(|it| it.map_err(|err| (err.code, err.message))).collect(),
            Err(err) => vec![Err((err.code(), err.to_string())); users.len()],
        };
        context.broker.spread_image().await; // a user may log in at any broker at once, or at none any more
        for ((user, done), change) in users.into_iter().zip(done).zip(&changes) {
            if done.is_ok() {
                context.client().log_change(|| in_words(change, &before, &context.broker.image()));
            } else {
                results.insert(user, done);
            }
        }
    }
    respond(results)
}

fn respond(results: BTreeMap<StrBytes, Result<(), Rejected>>) -> AlterUserScramCredentialsResponse {
    let results = results.into_iter().map(|(user, result)| {
        let response = AlterUserScramCredentialsResult::default().with_user(user);
        match result {
            Ok(()) => response.with_error_message(None),
            Err((error, reason)) => response.with_error_code(error.code()).with_error_message(Some(text(reason))),
        }
    });
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}

/// Changes passwords. `ends_tokens` also removes the delegation tokens of users whose passwords are removed. The tokens go
/// first: if that fails, the users are still there, and can be removed again.
async fn change(
    context: &Context,
    changes: Vec<UserChange>,
    ends_tokens: bool,
) -> Result<Vec<Result<(), Rejection>>, SubmitError> {
    let controller = &context.broker.controller;
    if ends_tokens {
        let removed = changes.iter().filter(|change| change.credential.is_none());
        let removed: BTreeSet<String> = removed.map(|change| format!("User:{}", change.user)).collect();
        controller.refresh().await?; // this broker may not have heard of a new token yet
        let image = context.broker.image();
        let tokens: Vec<_> = image.tokens().filter(|token| removed.contains(&token.owner)).collect();
        if !tokens.is_empty() {
            controller.change_tokens(Vec::new(), tokens.iter().map(|token| token.id.clone()).collect()).await?;
        }
        for token in tokens {
            context.client().log_change(|| format!("removed delegation token {} of {}", token.id, token.owner));
        }
    }
    controller.change_users(changes).await
}

/// Describes a change for the audit log, by the cluster images before and after it.
fn in_words(change: &UserChange, before: &ClusterImage, after: &ClusterImage) -> String {
    let UserChange { user, mechanism, credential, .. } = change;
    let password = format!("the {} password of user {user}", mechanism.name());
    match (credential, before.user(user), after.user(user)) {
        (Some(_), None, _) => format!("created user {user}"),
        (Some(_), Some(known), _) if !known.contains_key(mechanism) => format!("set {password}"),
        (Some(_), ..) => format!("changed {password}"),
        (None, _, None) => format!("removed user {user}"),
        (None, ..) => format!("removed {password}"),
    }
}

/// Checks a change. Errors have Kafka's words, except that Kafka allows a user named `*`. ACLs for that user would be
/// rules for everybody. Such a user can still be removed.
fn plan(user: &StrBytes, mechanism: i8, new: Option<&ScramCredentialUpsertion>) -> Result<UserChange, Rejected> {
    let unacceptable = |reason: &str| (ErrorCode::UnacceptableCredential, reason.to_owned());
    if user.is_empty() {
        return Err(unacceptable("Username must not be empty"));
    }
    if user.as_str() == "*" && new.is_some() {
        return Err(unacceptable("A user can't be named *, which matches all users in ACLs"));
    }
    let unknown = || (ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism".to_owned());
    let mechanism = Scram::from_code(mechanism).ok_or_else(unknown)?;
    let credential = match new {
        None => None,
        Some(new) => {
            let iterations = u32::try_from(new.iterations).unwrap_or(0);
            if iterations < Scram::MIN_ITERATIONS {
                return Err(unacceptable("Too few iterations"));
            }
            if iterations > Scram::MAX_ITERATIONS {
                return Err(unacceptable("Too many iterations"));
            }
            if new.salt.is_empty() || new.salted_password.len() != mechanism.hash_bytes() {
                return Err(unacceptable("The salt is empty, or the salted password has the wrong length"));
            }
            Some(Credential::from_salted(mechanism, &new.salted_password, new.salt.to_vec(), iterations))
        }
    };
    Ok(UserChange { user: string(user), mechanism, credential, only_new: false })
}

//! DescribeUserScramCredentials (key 50), version 0 (KIP-554).

use std::collections::BTreeMap;

use controller::Credentials;
use model::ErrorCode;
use security::Operation::Describe;
use wire::StrBytes;
use wire::messages::describe_user_scram_credentials_response::{CredentialInfo, DescribeUserScramCredentialsResult};
use wire::messages::{DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(
    request: &mut DescribeUserScramCredentialsRequest,
    access: &Access,
) -> Guard<DescribeUserScramCredentialsResponse> {
    Guard::require(access.cluster(Describe), |error| {
        let users = request.users.iter().flatten();
        DescribeUserScramCredentialsResponse::default()
            .with_error_code(error.code())
            .with_error_message(Some(text(denial_message(error))))
            .with_results(users.map(|user| rejected(user.name.clone(), error, denial_message(error))).collect())
    })
}

/// Returns the mechanisms of users, never their hashes. Null or no users at all stand for all of them.
pub(crate) async fn handle(
    context: Context,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let image = context.broker.image();
    let mut requested: BTreeMap<StrBytes, u32> = BTreeMap::new();
    for user in request.users.into_iter().flatten() {
        *requested.entry(user.name).or_default() += 1;
    }
    if requested.is_empty() {
        let all = image.users().map(|(name, credentials)| described(text(name.as_str()), credentials));
        return DescribeUserScramCredentialsResponse::default().with_results(all.collect());
    }
    let results = requested.into_iter().map(|(user, times)| match image.user(&user) {
        _ if times > 1 => {
            let reason =
                format!("Cannot describe SCRAM credentials for the same user twice in a single request: {user}");
            rejected(user, ErrorCode::DuplicateResource, reason)
        }
        Some(credentials) => described(user, credentials),
        None => {
            let reason = format!("Attempt to describe a user credential that does not exist: {user}");
            rejected(user, ErrorCode::ResourceNotFound, reason)
        }
    });
    DescribeUserScramCredentialsResponse::default().with_results(results.collect())
}

fn rejected(user: StrBytes, error: ErrorCode, reason: impl Into<String>) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult::default()
        .with_user(user)
        .with_error_code(error.code())
        .with_error_message(Some(text(reason)))
}

fn described(user: StrBytes, credentials: &Credentials) -> DescribeUserScramCredentialsResult {
    let infos = credentials.iter().map(|(mechanism, credential)| {
        let iterations = i32::try_from(credential.iterations).unwrap_or(i32::MAX);
        CredentialInfo::default().with_mechanism(mechanism.code()).with_iterations(iterations)
    });
    let result = DescribeUserScramCredentialsResult::default().with_user(user);
    result.with_credential_infos(infos.collect())
}

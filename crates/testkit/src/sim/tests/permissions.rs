//! A cluster that confirms the revocation of a right, but does not revoke it. The checks must find it.

use bytes::Bytes;
use wire::messages::delete_acls_response::DeleteAclsFilterResult;
use wire::messages::{DeleteAclsRequest, DeleteAclsResponse};
use wire::{ApiKey, RequestHeader};

use super::intercepted::answer;
use super::{assert_found_among_all, interceptor};
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;
use crate::sim::tampering::Interception;

#[test]
fn a_permission_that_is_revoked_only_in_words_is_noticed() {
    let revokes_nothing = |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::DeleteAcls {
            return Interception::Pass;
        }
        let request: DeleteAclsRequest = wire::decode(header.version, body).unwrap();
        let results = request.filters.iter().map(|_| DeleteAclsFilterResult::default()).collect();
        answer(header, DeleteAclsResponse::default().with_filter_results(results))
    };
    assert_found_among_all(interceptor(revokes_nothing, &[Fault::CutConnections]), &[Rule::RightNotRevoked]);
}

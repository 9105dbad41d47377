//! The interface for the members of share groups. It checks their ACLs and quotas, and the backup.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use model::{ErrorCode, PartitionId};
use partitions::WorkerKey;
use security::{Operation, ResourceType};

use crate::service::Queues;
use crate::shares::acknowledge::Acknowledgements;
use crate::shares::acquire::Taken;
use crate::shares::fetch::ShareFetch;
use crate::shares::sessions::Member;
use crate::shares::settings::ShareSettings;

/// A client that may be a member of a share group.
pub struct ShareMember<'a> {
    service: &'a Arc<Queues>,
    client: Client<'a>,
    member: Member,
    /// The settings of the group.
    pub settings: Arc<ShareSettings>,
}

/// The step that follows a member's acknowledgements.
pub enum NextStep {
    /// The member wants no records now.
    Nothing,
    /// The member fetches records.
    Fetch(ShareFetch),
    /// The member ends its session, which releases its records.
    Close,
}

/// The results of a member's request.
#[derive(Default)]
pub struct ShareResults {
    /// The result of each partition's acknowledgements.
    pub acknowledged: BTreeMap<PartitionId, Result<(), ErrorCode>>,
    /// The records that are locked for the member now.
    pub taken: Vec<(PartitionId, Result<Taken, ErrorCode>)>,
    /// The time for which the client's quota throttles it.
    pub throttle_time_ms: i32,
}

impl Queues {
    /// Returns a client as a member of a share group, if share groups are enabled and it may read the group.
    pub fn share_member<'a>(
        self: &'a Arc<Self>,
        client: Client<'a>,
        group: &str,
        id: &str,
    ) -> Result<ShareMember<'a>, ErrorCode> {
        client.require(Operation::Read, ResourceType::Group, group)?;
        self.check_share_version()?;
        if group.is_empty() || id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let member = Member { group: group.into(), id: id.into() };
        Ok(ShareMember { service: self, client, member, settings: self.shares.settings_of(self, group) })
    }
}

impl ShareMember<'_> {
    /// Continues or opens the member's session, and returns its partitions in the order in which to read them.
    pub fn session(
        &self,
        epoch: i32,
        added: &[PartitionId],
        forgotten: &[PartitionId],
    ) -> Result<Vec<PartitionId>, ErrorCode> {
        let max_sessions =
            usize::try_from(self.service.config().group_share_max_share_sessions()).unwrap_or(usize::MAX);
        let connection = self.client.peer.connection;
        self.service.shares.sessions.request(&self.member, connection, epoch, added, forgotten, max_sessions)
    }

    /// Settles records or extends their locks, and then takes the next step. Each partition succeeds or fails by itself.
    pub async fn request(&self, acknowledgements: Acknowledgements, next: NextStep) -> Confirmed<ShareResults> {
        let ShareMember { service, member, settings, .. } = self;
        let request = async {
            let readable = acknowledgements.into_iter().map(|(id, batches)| (id, self.check_read(id).and(batches)));
            let acknowledged = service.acknowledge(member, settings, readable.collect()).await;
            let mut results = ShareResults { acknowledged, ..ShareResults::default() };
            match next {
                NextStep::Nothing => {}
                NextStep::Fetch(fetch) => self.fetch(fetch, &mut results).await,
                NextStep::Close => service.close_share_session(member),
            }
            results
        };
        service.backups.confirmed(request).await
    }

    async fn fetch(&self, mut fetch: ShareFetch, results: &mut ShareResults) {
        let ShareMember { service, client, member, settings } = self;
        let denied = fetch.partitions.extract_if(.., |id| self.check_read(*id).is_err());
        results.taken.extend(denied.map(|id| (id, Err(ErrorCode::TopicAuthorizationFailed))));
        if let Err(wait_ms) = client.may_lock() {
            results.throttle_time_ms = wait_ms;
            return;
        }
        fetch.max_bytes = fetch.max_bytes.min(client.max_fetched());
        let min_bytes = fetch.min_bytes.min(fetch.max_bytes);
        if min_bytes > 1 {
            service.wait_for_share_bytes(member, settings, &fetch, min_bytes).await;
        }
        let taken = service.share_fetch(member, settings, &fetch, WorkerKey::of(&member.id)).await;
        results.throttle_time_ms = client.charge_locked(taken.iter().flat_map(|(_, it)| it).map(Taken::bytes).sum());
        results.taken.extend(taken);
    }

    /// Checks the ACL of a partition's topic. An unknown topic is rejected later.
    fn check_read(&self, partition: PartitionId) -> Result<(), ErrorCode> {
        if self.client.may_do_everything() {
            return Ok(());
        }
        let image = self.service.image();
        let Some(topic) = image.topic_by_id(partition.topic) else { return Ok(()) };
        self.client.require(Operation::Read, ResourceType::Topic, topic.name.as_str())
    }
}

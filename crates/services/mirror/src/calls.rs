//! The calls between brokers. Brokers of different versions exchange them, so names can't change, and a new field needs
//! a default.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use mirror_api::{decode, encode};
use model::{BrokerId, PartitionId, TopicId};
use node::kinds;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::link::Link;
use crate::requests::compare;
use crate::service::MirrorService;
use crate::sync::copy_here;
use crate::{history, readers, report};

/// A call about one mirror.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    /// Asks for the progress of some topics, or of all.
    Report(Option<Vec<TopicId>>),
    /// Tells the coordinator of these groups to copy their offsets.
    CopyCommits(Vec<String>),
    /// Like `CopyCommits`, and also replaces the offsets that clients have committed in some topics.
    ReplaceCommits(Vec<String>, BTreeSet<TopicId>),
    /// Tells a partition's leader to compare it with the source, from an offset on.
    Compare(PartitionId, i64),
    /// Like `Compare`, only for the last records before an offset.
    History(PartitionId, i64),
    /// Asks the leader of these partitions of `__consumer_offsets` for the groups that read these topics.
    Readers(Vec<PartitionId>, BTreeSet<String>),
}

/// Sends a call to a broker, which may be this one.
pub(crate) async fn ask<T: DeserializeOwned>(
    service: &MirrorService,
    link: &Link,
    to: BrokerId,
    call: Call,
) -> Result<T, String> {
    let node = service.node();
    let response = if to == node.id() {
        serve(service, link, call).await
    } else {
        let request = encode(&(&link.definition.name, call)).into();
        let response = node.links.ask(to, kinds::MIRROR, request).await;
        response.map_err(|err| format!("broker {to} does not respond ({err}); see `tidelog cluster status`"))?.into()
    };
    decode(&response)?
}

/// Answers the call of another broker.
///
/// # Errors
/// The call is malformed, or this broker does not know the mirror yet.
pub async fn answer_call(service: Arc<MirrorService>, request: &[u8]) -> Result<Vec<u8>, String> {
    let (name, call): (String, Call) = decode(request)?;
    let link = service.mirrors.link(service.node(), &name)?;
    Ok(serve(&service, &link, call).await)
}

/// Returns an encoded `Result`. The future is boxed, because a call may lead to other calls.
fn serve<'a>(service: &'a MirrorService, link: &'a Link, call: Call) -> BoxFuture<'a, Vec<u8>> {
    Box::pin(async move {
        match call {
            Call::Report(topics) => encode(&Ok::<_, String>(report::local(service, link, topics.as_deref()))),
            Call::Readers(partitions, topics) => encode(&readers::local(service, &partitions, &topics)),
            Call::CopyCommits(groups) => encode(&copy_here(service, link, &groups, &BTreeSet::new()).await),
            Call::ReplaceCommits(groups, topics) => encode(&copy_here(service, link, &groups, &topics).await),
            Call::Compare(partition, from) => encode(&compare(service.node(), link, partition, from).await),
            Call::History(partition, end) => encode(&history::local(service.node(), link, partition, end).await),
        }
    })
}

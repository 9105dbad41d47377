//! Handles the RPCs from other brokers that need a started node. [`Links`](crate::calls::links::Links) handles all
//! other RPCs.
//!
//! | module | job |
//! |---|---|
//! | `links`, `kinds` | the connections with other brokers, and the kinds of calls |
//! | `service` | takes calls and gossip from the connections, and runs each on the right thread |
//! | `gossip` | this broker's report of the groups that it leads |
//! | `request` | the requests that services send to each other |
//! | `member` | this broker's members of Raft groups |
//! | `transport`, `forward` | Raft's messages, and commands for the controller |

pub(crate) mod forward;
mod gossip;
pub mod kinds;
pub(crate) mod links;
pub(crate) mod member;
pub(crate) mod request;
pub(crate) mod service;
pub(crate) mod transport;

use std::sync::Arc;

use bytes::Bytes;
use model::RaftGroupId;
use peer::{BoxFuture, Message};

use crate::copies::{batch_repair, catch_up, lost_batches};
use crate::image_sync;
use crate::leadership::{report, transfer};
use crate::moves::MoveRequest;
use crate::node::Node;

/// Answers a call. Calls about records, groups and transactions go to the part of the broker that serves clients.
pub(crate) fn answer(node: Option<Arc<Node>>, kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
    let Some(node) = node else { return Box::pin(async { Err("this broker has stopped".to_owned()) }) };
    Box::pin(async move {
        match kind {
            kinds::REPLICA_STANDINGS => {
                let groups: Vec<RaftGroupId> = report::decode_groups(&body).collect();
                Ok(Message::from(node.standings(&groups)))
            }
            kinds::LOG_REPORTS => Ok(Message::from(node.links.log_reports(&body, &|group| node.is_absent(group)))),
            kinds::HELD_SHARDS => Ok(Message::from(node.held_shards(&body))),
            kinds::CLEARED_SHARDS => Ok(Message::from(node.cleared_shards(&body))),
            kinds::TRANSFER_LEADERSHIP => {
                let (group, to) = transfer::decode_order(&body).ok_or("a request of another version")?;
                node.links.transfer_leadership_to(group, to).await;
                Ok(Message::default())
            }
            kinds::MOVE => MoveRequest::serve(&node, body).await,
            kinds::BATCHES => batch_repair::serve(&node, body).await,
            kinds::CORRUPT => batch_repair::note_corruption(&node, &body),
            kinds::CORRUPT_RANGES => lost_batches::serve(&node, &body),
            kinds::CATCH_UP => catch_up::serve(&node, body).await,
            kinds::INFORMED_IMAGE if !node.is_informed() => Err("this broker may have missed changes".to_owned()),
            kinds::NEWER_IMAGE | kinds::INFORMED_IMAGE => {
                image_sync::version(&body).map(|known| node.controller.image_after(known).into())
            }
            kinds::IMAGE => image_sync::serve(&node.controller, &body).await.map(|()| Message::default()),
            other => match node.clients.get() {
                Some(answer) => answer(other, body).await,
                None => Err(format!("broker {} is starting", node.id())),
            },
        }
    })
}

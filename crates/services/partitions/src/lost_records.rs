//! Lists the records of a partition that are corrupt on all replicas, and accepts their loss for a client.

use std::ops::Range;

use access::Client;
use controller::Rejection;
use model::ErrorCode;
use security::{Operation, ResourceType};

use crate::append::admission::TopicRef;
use crate::service::Partitions;

impl Partitions {
    /// Returns the offsets of which no replica has an intact copy. If they are `accepted`, gives their records up. Like a
    /// deletion of records, this needs the partition's leader, and the permission to delete the topic.
    pub async fn lost_records(
        &self,
        client: Client<'_>,
        topic: &str,
        index: i32,
        accepted: &[Range<i64>],
    ) -> Result<Vec<Range<i64>>, Rejection> {
        let image = self.image();
        let may_delete =
            |name: &str| client.permissions(&image).authorize(Operation::Delete, ResourceType::Topic, name);
        let led = TopicRef::Name(topic).find(&image, may_delete).and_then(|topic| self.led(&image, topic, index));
        let id = led.map_err(|code| Rejection::new(code, ""))?.partition.id;
        let rejected = |reason| Rejection::new(ErrorCode::InvalidRequest, reason);
        if accepted.is_empty() {
            return self.node.lost_batches(id).await.map_err(rejected);
        }
        self.node.accept_lost_batches(id, accepted).await.map_err(rejected)?;
        client.log_change(|| format!("accepted the loss of the offsets {accepted:?} of {topic}-{index}"));
        Ok(accepted.to_vec())
    }
}

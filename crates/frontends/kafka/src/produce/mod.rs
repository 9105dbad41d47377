//! The parts of a produce request that the handler does not keep to itself.
//!
//! | module | job |
//! |---|---|
//! | `first_batches` | holds back the batches that follow the first one of a producer |
//! | `rejected_batches` | rejects the batches that follow a rejected one of the same producer |
//! | `response` | builds the response |

pub(crate) mod first_batches;
pub(crate) mod rejected_batches;
pub(crate) mod response;

use partitions::{Appended, Rejected};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

/// The part of a request for one partition.
pub(crate) struct Part {
    /// The topic as the client names it, without its partitions.
    pub(crate) topic: TopicProduceData,
    pub(crate) data: PartitionProduceData,
    /// The result, once it is known.
    pub(crate) result: Option<Result<Appended, Rejected>>,
}

//! Deliberate errors that make a broker break a promise, for tests of the checks. They are outside of the broker's
//! code: in its disk, its clients' requests, or the network. [`Tampering::default`] is a run without them.

use std::sync::Arc;

use bucket::{SimStore, Store};
use disk::{Disk, SimDisk};
use wire::{Frame, RequestHeader};

use super::fault::Fault;

/// Returns the disk that a broker sees in place of its own. The arguments are the broker's id and its own disk.
pub(crate) type DiskWrapper = Arc<dyn Fn(i32, SimDisk) -> Arc<dyn Disk> + Send + Sync>;

/// Decides on each request of a client before the broker gets it. The arguments are the request's header and body.
pub(crate) type Interceptor = Arc<dyn Fn(&RequestHeader, bytes::Bytes) -> Interception + Send + Sync>;

/// The treatment of a request.
#[cfg_attr(not(test), allow(dead_code, reason = "only tests intercept"))]
pub(crate) enum Interception {
    /// The broker gets the request unchanged.
    Pass,
    /// The broker gets another request.
    Replace(Frame),
    /// The broker gets no request, and the client gets this response.
    Answer(Frame),
    /// The broker gets another request, and the client gets this response. The request must be one that brokers do not
    /// answer, such as Produce with `acks=0`: a second response would confuse the client.
    Both(Frame, Frame),
}

/// Returns the bucket that brokers see in place of the real one.
pub(crate) type BucketWrapper = Arc<dyn Fn(Arc<SimStore>) -> Arc<dyn Store> + Send + Sync>;

/// The bucket of a cluster.
#[derive(Clone)]
pub(crate) struct BucketOfAll {
    pub(crate) real: Arc<SimStore>,
    /// The bucket as the brokers see it.
    pub(crate) seen: Arc<dyn Store>,
    wrapper: BucketWrapper,
}

impl BucketOfAll {
    pub(crate) fn new(wrapper: BucketWrapper) -> Self {
        let real: Arc<SimStore> = Arc::default();
        BucketOfAll { seen: wrapper(real.clone()), real, wrapper }
    }

    /// Returns an empty bucket of the same kind, for another run.
    pub(crate) fn renewed(&self) -> Self {
        Self::new(self.wrapper.clone())
    }
}

/// All deliberate errors of a run.
#[derive(Clone, Default)]
pub(crate) struct Tampering {
    pub(crate) disks: Option<DiskWrapper>,
    pub(crate) interceptor: Option<Interceptor>,
    /// True if each start finds the disk as it was one end of the broker earlier, as if an old backup was put back.
    pub(crate) restores_backups: bool,
    /// True if a broker that was restored from the bucket takes its controller's replica for a complete one.
    pub(crate) trusts_restored_controller: bool,
    /// True if brokers run with `durability=relaxed`, and cannot detect that their machine was off.
    pub(crate) hides_power_cuts: bool,
    /// True if cut or slow links between brokers stay so.
    pub(crate) never_repairs: bool,
    /// The kinds of faults, in place of the seed's choice.
    pub(crate) faults: Option<Vec<Fault>>,
    /// The cluster's bucket, if there is one.
    pub(crate) bucket: Option<BucketOfAll>,
    /// True if there may also be transactional producers, groups of the new protocol, share groups, and permissions.
    /// Such runs take several times as long.
    pub(crate) has_all_clients: bool,
    /// True if one disk stays bad for a long time, after the other faults.
    pub(crate) has_bad_disk: bool,
    /// True if there are AMQP clients too.
    pub(crate) has_amqp: bool,
    /// True if there are SQS clients too.
    pub(crate) has_sqs: bool,
    /// True if a second cluster mirrors this one.
    pub(crate) is_mirrored: bool,
    /// The network to the cluster that this one mirrors.
    pub(crate) source_dialer: Option<Arc<dyn peer::Dialer>>,
}

impl Tampering {
    /// Returns the disk that the broker with this id sees.
    pub(crate) fn disk(&self, broker: i32, disk: SimDisk) -> Arc<dyn Disk> {
        match &self.disks {
            Some(wrap) => wrap(broker, disk),
            None => Arc::new(disk),
        }
    }
}

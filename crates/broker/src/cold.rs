//! The entry points of the code that no record passes through.
//!
//! The `release` profile optimizes this crate, which would take minutes for all of it. But rustc compiles an `async fn`,
//! and a function marked `#[inline]`, in the crate that uses it. The functions in [`COLD`] are used only by
//! `Running::start`, which is inline itself. So they, and all `async fn`s that only they await, are compiled with the
//! crate `tidelog`, without optimization. The rest of this crate must call them through `Broker::cold`: a direct call
//! would compile them here as well.
//!
//! They are inline only without debug assertions. Otherwise each test program would compile them again.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use peer::Message;

use crate::api;
use crate::background;
use crate::broker::Broker;
use crate::cluster::calls;
use crate::metrics::Snapshot;
use crate::request::answer::RawRequest;
use crate::request::error::Close;
use crate::request::response::PendingResponse;

type PendingCall = BoxFuture<'static, Result<Message, String>>;

/// Pointers to the cold code.
#[derive(Clone, Copy)]
pub(crate) struct Cold {
    pub(crate) handle_request: fn(RawRequest) -> Result<PendingResponse, Close>,
    pub(crate) answer_call: fn(Option<Arc<Broker>>, u8, Bytes) -> PendingCall,
    pub(crate) start_background: fn(&Arc<Broker>),
    pub(crate) take_snapshot: fn(&Arc<Broker>) -> BoxFuture<'static, Snapshot>,
}

pub(crate) const COLD: Cold = Cold {
    handle_request: api::handle_cold,
    answer_call: calls::answer,
    start_background: background::start,
    take_snapshot: Broker::take_snapshot,
};

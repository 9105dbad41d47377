//! The entry points of the code that no record passes through.
//!
//! The `release` profile optimizes this crate, which would take minutes for all of it. But rustc compiles an `async fn`,
//! and a function marked `#[inline]`, in the crate that uses it. The functions that start and stop a `Running` are inline.
//! So they, the functions in [`COLD`], and all `async fn`s that only these await are compiled with the crate `tidelog`,
//! without optimization. Optimized code must call them through `Broker::cold`: a direct call would compile them here as well.
//!
//! They are inline only without debug assertions. Otherwise each test program would compile them again.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::api;
use crate::broker::Broker;
use crate::login::{self, Login};
use crate::metrics::Snapshot;
use crate::request::answer::RawRequest;
use crate::request::error::Close;
use crate::request::response::PendingResponse;

/// Pointers to the cold code.
#[derive(Clone, Copy)]
pub(crate) struct Cold {
    pub(crate) handle_request: fn(RawRequest) -> Result<PendingResponse, Close>,
    pub(crate) step_login: for<'a> fn(&'a mut Login<'_>, Bytes) -> login::PendingStep<'a>,
    pub(crate) take_snapshot: fn(&Arc<Broker>) -> BoxFuture<'static, Snapshot>,
}

pub(crate) const COLD: Cold =
    Cold { handle_request: api::handle_cold, step_login: login::step, take_snapshot: Broker::take_snapshot };

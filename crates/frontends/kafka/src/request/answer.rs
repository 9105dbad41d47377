//! Handles a request: decodes it, checks the client's permissions, calls the handler, and encodes the response.
//!
//! The generic code here is compiled once for each of 70 APIs. Whatever does not depend on the API belongs in [`Meter`].

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use broker_core::Broker;
use bytes::Bytes;
use tokio::time::Instant;
use wire::messages::{Request, Response};
use wire::{ApiKey, Frame, RequestHeader};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::response::{EncodedResponse, PendingResponse};

/// A request whose body is not decoded yet.
pub(crate) struct RawRequest {
    pub(crate) context: Context,
    pub(crate) header: RequestHeader,
    pub(crate) body: Bytes,
}

/// The output of a handler: a response, or a `Result` if the handler closes the connection in some cases.
pub(crate) trait HandlerOutput<R> {
    fn into_result(self) -> Result<R, Close>;
}

impl<R> HandlerOutput<R> for R {
    fn into_result(self) -> Result<R, Close> {
        Ok(self)
    }
}

impl<R> HandlerOutput<R> for Result<R, Close> {
    fn into_result(self) -> Result<R, Close> {
        self
    }
}

impl RawRequest {
    /// Starts the handler, if the guard finds that the client has the permissions (see [`crate::guards`]).
    pub(crate) fn answer<Q, R, F>(
        self,
        guard: impl FnOnce(&mut Q, &Access) -> Guard<R>,
        handler: impl FnOnce(Context, Q) -> F,
    ) -> Result<PendingResponse, Close>
    where
        Q: Request,
        R: Response + Send + 'static,
        F: Future<Output: HandlerOutput<R>> + Send + 'static,
    {
        let RawRequest { context, header: RequestHeader { api, version, correlation_id, .. }, body } = self;
        let mut meter = Meter::start(&context, api);
        let mut request: Q = wire::decode(version, body)?;
        let mut change = None;
        if let Some(access) = Access::of(&context) {
            match guard(&mut request, &access) {
                Guard::Pass => {}
                Guard::Change(of_response) => change = Some(of_response),
                Guard::Reject(response) => {
                    access.log_rejection();
                    return Ok(ready(wire::encode_response(version, correlation_id, response)?));
                }
            }
        }
        let handled = handler(context, request);
        Ok(Box::pin(async move {
            let mut handled = pin!(handled);
            let timed = poll_fn(|task| {
                let begun = meter.begin_poll();
                let polled = handled.as_mut().poll(task);
                meter.end_poll(begun);
                polled
            });
            let mut response = timed.await.into_result()?;
            let throttle_time_ms = meter.finish(response.throttle_time_ms());
            if let Some(change) = change {
                change(&mut response);
            }
            Ok(EncodedResponse::new(wire::encode_response(version, correlation_id, response)?, throttle_time_ms))
        }))
    }
}

/// Returns a response that needs no handler.
pub(crate) fn ready(frame: Frame) -> PendingResponse {
    Box::pin(std::future::ready(Ok(EncodedResponse::new(frame, 0))))
}

/// Measures a request: its latency for the metrics, and its handler's CPU time for the client's quota.
struct Meter {
    api: ApiKey,
    arrived: Instant,
    /// `None` for Fetch, which counts its requests itself. Cloning the `Arc` for each fetch would make all cores
    /// contend for one reference count.
    counted_by: Option<Arc<Broker>>,
    /// `None` if the cluster has no quotas.
    charged_to: Option<Context>,
    cpu_time: Duration,
}

impl Meter {
    fn start(context: &Context, api: ApiKey) -> Self {
        let arrived = Instant::now();
        context.peer.stats.mark_active(arrived, context.client_id.as_deref());
        Meter {
            api,
            arrived,
            counted_by: (api != ApiKey::Fetch).then(|| context.broker.clone()),
            charged_to: context.broker.access.has_quotas().then(|| context.clone()),
            cpu_time: Duration::ZERO,
        }
    }

    fn begin_poll(&self) -> Option<Instant> {
        self.charged_to.is_some().then(Instant::now)
    }

    fn end_poll(&mut self, begun: Option<Instant>) {
        self.cpu_time += begun.map_or(Duration::ZERO, |begun| begun.elapsed());
    }

    /// Counts the request, and returns the time for which its client is throttled. That time is also written to the
    /// response's field, where the handler may have set a longer one.
    fn finish(&self, throttle_time_ms: Option<&mut i32>) -> i32 {
        if let Some(broker) = &self.counted_by {
            broker.access.request_times.answered(self.api.code(), self.api.name(), self.arrived);
        }
        let Some(context) = &self.charged_to else { return 0 };
        let mut throttled = context.client().charge_time(self.cpu_time);
        if let Some(time_ms) = throttle_time_ms {
            throttled = throttled.max(*time_ms);
            *time_ms = throttled;
        }
        throttled
    }
}

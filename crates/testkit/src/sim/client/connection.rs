//! One connection of a client. Responses come in the order of the requests.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use model::ErrorCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::timeout;
use wire::messages::Request;
use wire::{ApiKey, FrameReader};

use super::Context;
use crate::sim::promises::{Incarnation, Rule};
use crate::sim::rng::Rng;

/// The timeout for a response, unless the request asks the broker to wait longer.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// The largest response that a client accepts. It is far above what clients ask for.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// An error: the connection broke, or a response did not come in time. The broker may or may not have handled the
/// requests in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NoResponse;

impl From<std::io::Error> for NoResponse {
    fn from(_: std::io::Error) -> Self {
        NoResponse
    }
}

/// A connection to one broker.
pub(crate) struct Connection {
    context: Context,
    client: String,
    incarnation: Incarnation,
    stream: DuplexStream,
    frames: FrameReader,
    rng: Rng,
    next_id: i32,
    /// The correlation id, the API and the version of each request without a response.
    in_flight: VecDeque<(i32, ApiKey, i16)>,
}

impl Connection {
    /// Connects to the broker at an address. Fails if no broker listens there.
    pub(crate) fn open(context: &Context, address: &str, client: &str) -> Result<Connection, NoResponse> {
        let node = context.fleet.at(address).ok_or(NoResponse)?;
        let (stream, life) = node.connect().ok_or(NoResponse)?;
        context.world.count("connections");
        Ok(Connection {
            context: context.clone(),
            client: client.to_owned(),
            // A single broker learns epochs from no other broker. So after a restart it must still know the same ones.
            incarnation: (node.id(), if context.fleet.is_alone() { 0 } else { life }),
            stream,
            frames: FrameReader::new(MAX_RESPONSE_BYTES),
            rng: context.world.rng(),
            next_id: 0,
            in_flight: VecDeque::new(),
        })
    }

    /// Returns the broker whose responses these are, and the process that it runs in.
    pub(crate) fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Chooses one of the served versions of an API, from `least` to `most`. In half of the cases it is the newest one.
    pub(crate) fn choose_version(&mut self, api: ApiKey, least: i16, most: i16) -> i16 {
        let served = api.api().served().expect("clients use what is served");
        let (least, most) = (served.min.max(least), served.max.min(most));
        if self.rng.one_in(2) { most } else { least + self.rng.index(usize::from((most - least + 1) as u16)) as i16 }
    }

    /// Sends a request, without waiting for its response. Responses must be received in the order of the requests.
    pub(crate) async fn send<M: Request>(&mut self, version: i16, request: &M) -> Result<(), NoResponse> {
        let id = self.next_id;
        self.next_id += 1;
        let mut frame = match wire::encode_request(version, id, Some(&self.client), request) {
            Ok(frame) => frame,
            Err(err) => panic!("a simulated client made a request that cannot be: {err}"),
        };
        self.in_flight.push_back((id, M::API, version));
        self.context.world.count(M::API.name());
        // The broker may be slow to read, or frozen.
        timeout(REQUEST_TIMEOUT, self.stream.write_all_buf(&mut frame)).await.map_err(|_| NoResponse)??;
        Ok(())
    }

    /// Returns the next response, which must be to a request `M`. The future may be dropped, and the call repeated.
    pub(crate) async fn receive<M: Request>(&mut self) -> Result<M::Response, NoResponse> {
        let frame = self.next_frame().await?;
        let (id, api, version) = self.in_flight.pop_front().ok_or(NoResponse)?;
        if api != M::API || wire::response_correlation_id(&frame) != Ok(id) {
            let got = wire::response_correlation_id(&frame);
            let what =
                format!("{}: an answer to request {id} ({api}) was expected, not to {got:?} ({})", self.client, M::API);
            self.context.world.report(Rule::UnexpectedAnswer, what);
            return Err(NoResponse);
        }
        wire::decode_response::<M>(version, frame).map_err(|err| {
            let what = format!("{}: {api} {version} cannot be read: {err}", self.client);
            self.context.world.report(Rule::UnexpectedAnswer, what);
            NoResponse
        })
    }

    async fn next_frame(&mut self) -> Result<Bytes, NoResponse> {
        loop {
            if let Some(frame) = self.frames.next_frame().map_err(|_| NoResponse)? {
                return Ok(frame);
            }
            if self.stream.read_buf(self.frames.buffer()).await? == 0 {
                return Err(NoResponse);
            }
        }
    }

    /// Sends a request, and waits for the response.
    pub(crate) async fn call<M: Request>(&mut self, version: i16, request: &M) -> Result<M::Response, NoResponse> {
        self.call_for(version, request, REQUEST_TIMEOUT).await
    }

    /// Sends a request, and waits for a response that may take long.
    pub(crate) async fn call_for<M: Request>(
        &mut self,
        version: i16,
        request: &M,
        time_limit: Duration,
    ) -> Result<M::Response, NoResponse> {
        self.send(version, request).await?;
        timeout(time_limit, self.receive::<M>()).await.map_err(|_| NoResponse)?
    }

    /// Checks an error code, as [`Context::check_error`] does.
    pub(crate) fn check_error(&self, api: ApiKey, code: i16, expected: &[ErrorCode]) -> Result<(), ErrorCode> {
        self.context.check_error(&self.client, api, code, expected)
    }
}

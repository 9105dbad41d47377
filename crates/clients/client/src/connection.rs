//! One connection to a broker. Responses come in the order of the requests.

use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use model::limits::MAX_FRAME_BYTES;
use model::{HostPort, Stream};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};
use wire::messages::{ApiVersionsRequest, Request};
use wire::messages::{FetchRequest, FetchResponse};
use wire::{Frame, FrameReader, Malformed, StrBytes};

use crate::tls::objection;
use crate::versions::Served;
use crate::{ClientError, NoConnection, Options};

/// The limit for requests in flight on one connection. The HTTP requests of one user share a connection, and only the
/// writes that are in flight together can share an fsync.
const MAX_IN_FLIGHT: usize = 128;

/// The last version of Fetch that names topics.
const LAST_FETCH_BY_NAME: i16 = 12;

/// The version of ApiVersions that every broker since Kafka 2.4 reads. Older brokers answer in version 0.
const API_VERSIONS: i16 = 3;

/// The time without a response after which the client checks that the broker still answers new connections.
const FROZEN_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A connection. Clones share it, and it closes when the last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    address: HostPort,
    options: Arc<Options>,
    served: Arc<Served>,
    requests: mpsc::Sender<Outgoing>,
    broken: Arc<OnceLock<Broken>>,
    /// Notified when a request timed out. Responses come in order, so later requests could not be answered before it.
    given_up: Arc<Notify>,
    /// True once the broker has answered a request other than ApiVersions.
    has_responded: Arc<AtomicBool>,
    /// The time from which new requests need another connection, because the login of this one is about to expire.
    replace_at: Option<Instant>,
}

/// A request to send, and the channel on which its sender waits.
#[derive(Debug)]
struct Outgoing {
    frame: Frame,
    reply: Reply,
}

/// The reply that the sender of a request waits for.
#[derive(Debug)]
enum Reply {
    /// The broker's response.
    Expected(oneshot::Sender<Bytes>),
    /// No response is expected. The sender only waits until the request has been written to the socket.
    WrittenOnly(oneshot::Sender<()>),
}

/// The reason why a connection is broken.
#[derive(Clone, Debug)]
enum Broken {
    Lost(String),
    NoTls(String),
    NotKafka(String),
}

/// The reason why a connection could not be opened.
#[derive(Clone, Debug)]
pub(crate) enum NotOpened {
    /// Nothing answers at the address.
    Unreachable(NoConnection),
    /// The address answers, but the response is an error.
    Wrong(ClientError),
}

impl Connection {
    /// Connects, asks for the served API versions, and logs in.
    pub(crate) async fn open(address: &HostPort, options: &Arc<Options>) -> Result<Self, NotOpened> {
        // Opening is rare, and TLS makes its future large. The box keeps it out of the future of every request.
        let mut connection = Box::pin(Connection::open_without_login(address, options)).await?;
        connection.renew_login().await.map_err(NotOpened::Wrong)?;
        Ok(connection)
    }

    /// Logs in, if the options have a login. No other request may be sent meanwhile (KIP-368).
    pub(crate) async fn renew_login(&mut self) -> Result<(), ClientError> {
        if let Some(login) = &self.options.login {
            let begun = Instant::now();
            self.replace_at = self
                .log_in(login, self.options.tokens.as_deref())
                .await?
                .and_then(|lifetime| begun.checked_add(lifetime * 3 / 4));
        }
        Ok(())
    }

    /// Connects, and asks for the served API versions.
    async fn open_without_login(address: &HostPort, options: &Arc<Options>) -> Result<Self, NotOpened> {
        let limit = options.connect_timeout.min(options.timeout);
        let stream = open_stream(address, options, limit).await?;
        let (requests, outgoing) = mpsc::channel(MAX_IN_FLIGHT);
        let broken = Arc::new(OnceLock::new());
        let given_up = Arc::new(Notify::new());
        model::spawn(run(stream, outgoing, broken.clone(), given_up.clone()));
        let mut connection = Connection {
            address: address.clone(),
            options: options.clone(),
            served: Arc::default(),
            requests,
            broken,
            given_up,
            has_responded: Arc::default(),
            replace_at: None,
        };
        connection.served = Arc::new(connection.ask_versions(limit).await.map_err(NotOpened::Wrong)?);
        Ok(connection)
    }

    /// The broker's address.
    pub(crate) fn address(&self) -> &HostPort {
        &self.address
    }

    /// The APIs and versions that the broker serves.
    pub(crate) fn served(&self) -> &Served {
        &self.served
    }

    /// Returns true if the connection is not known to be broken, and its login is not about to expire.
    pub(crate) fn is_open(&self) -> bool {
        !self.requests.is_closed() && self.replace_at.is_none_or(|at| Instant::now() < at)
    }

    /// Sends a request in the highest common version, and waits for the response.
    pub(crate) async fn call<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.call_within(request, self.options.timeout).await
    }

    /// Does the same as [`call`](Self::call), with another timeout. If the broker stops answering new connections, the
    /// call ends earlier.
    pub(crate) async fn call_within<R: Request>(
        &self,
        request: &R,
        limit: Duration,
    ) -> Result<R::Response, ClientError> {
        self.call_in(self.version::<R>()?, request, limit).await
    }

    /// Fetches in a version that the topics allow. A cluster with an old `inter.broker.protocol.version` offers the
    /// versions with topic ids, but has no ids.
    pub(crate) async fn fetch(
        &self,
        request: &FetchRequest,
        has_ids: bool,
        limit: Duration,
    ) -> Result<FetchResponse, ClientError> {
        let version = self.version::<FetchRequest>()?;
        self.call_in(if has_ids { version } else { version.min(LAST_FETCH_BY_NAME) }, request, limit).await
    }

    async fn call_in<R: Request>(
        &self,
        version: i16,
        request: &R,
        limit: Duration,
    ) -> Result<R::Response, ClientError> {
        let result = self.exchange_within(R::API.name(), self.frame(request, version)?, limit).await;
        let response = match result {
            Err(ClientError::Lost { .. }) if self.lacks_login().await => {
                return Err(ClientError::NoLogin { address: self.address.clone() });
            }
            result => result?,
        };
        self.has_responded.store(true, Ordering::Relaxed);
        self.decode::<R>(version, response)
    }

    /// Returns true if the broker closed the connection at the first request because it requires a login. Probes this
    /// on another connection, because Kafka gives no reason when it closes one. The future is boxed because it is
    /// recursive: the probe is a request too.
    fn lacks_login(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            if self.options.login.is_some() || self.has_responded.load(Ordering::Relaxed) {
                return false;
            }
            match Connection::open_without_login(&self.address, &self.options).await {
                Ok(another) => {
                    // If the probe connection is lost too, it must not open yet another probe.
                    another.has_responded.store(true, Ordering::Relaxed);
                    another.wants_login().await
                }
                Err(_) => false,
            }
        })
    }

    /// Sends a frame and waits for the response, until the timeout or until the broker seems frozen. The future is
    /// boxed because it is recursive: the check for a frozen broker opens a connection, which sends requests.
    fn exchange_within(
        &self,
        api: &'static str,
        frame: Frame,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, ClientError>> {
        Box::pin(async move {
            let begun = Instant::now();
            tokio::select! {
                biased;
                result = self.exchange(frame) => result,
                // Gives up when the timeout expires or the broker is frozen.
                _ = timeout(limit, self.until_frozen()) => Err(self.give_up(api, begun.elapsed())),
            }
        })
    }

    /// Sends a request without a response, such as Produce with acks=0. Returns when the operating system has taken it.
    pub(crate) async fn post<R: Request>(&self, request: &R) -> Result<(), ClientError> {
        let frame = self.frame(request, self.version::<R>()?)?;
        let posted = model::ask(&self.requests, |written_tx| Outgoing { frame, reply: Reply::WrittenOnly(written_tx) });
        match timeout(self.options.timeout, posted).await {
            Ok(Some(())) => Ok(()),
            Ok(None) => Err(self.failure().await),
            Err(_) => Err(self.give_up(R::API.name(), self.options.timeout)),
        }
    }

    pub(crate) fn version<R: Request>(&self) -> Result<i16, ClientError> {
        let unsupported = || ClientError::Unsupported { address: self.address.clone(), api: R::API.name() };
        self.served.best(R::API).ok_or_else(unsupported)
    }

    fn frame<R: Request>(&self, request: &R, version: i16) -> Result<Frame, ClientError> {
        let frame = wire::encode_request(version, 0, Some(&self.options.client_id), request);
        frame.map_err(|err| ClientError::Invalid(err.to_string()))
    }

    /// Closes the connection after a timeout. Responses come in order, so no later request could be answered.
    fn give_up(&self, api: &'static str, waited: Duration) -> ClientError {
        self.given_up.notify_one();
        ClientError::Silent { address: self.address.clone(), api, waited_ms: waited.as_millis() }
    }

    /// Returns when the broker no longer answers new connections, which it probes every [`FROZEN_CHECK_INTERVAL`]. The
    /// existing connection can't show that the broker is frozen: the operating system keeps the connections of a frozen
    /// process open, and a request may take long for good reasons.
    async fn until_frozen(&self) {
        loop {
            sleep(FROZEN_CHECK_INTERVAL).await;
            if let Err(
                NotOpened::Unreachable(NoConnection::Silent { .. }) | NotOpened::Wrong(ClientError::Silent { .. }),
            ) = Connection::open(&self.address, &self.options).await
            {
                return;
            }
        }
    }

    async fn exchange(&self, frame: Frame) -> Result<Bytes, ClientError> {
        match model::ask(&self.requests, |response_tx| Outgoing { frame, reply: Reply::Expected(response_tx) }).await {
            Some(response) => Ok(response),
            None => Err(self.failure().await),
        }
    }

    fn decode<R: Request>(&self, version: i16, response: Bytes) -> Result<R::Response, ClientError> {
        wire::decode_response::<R>(version, response).map_err(|err| self.not_kafka(err.to_string()))
    }

    async fn ask_versions(&self, limit: Duration) -> Result<Served, ClientError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("tidelog"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let ask = async |version| {
            let response = self.exchange(self.frame(&request, version)?).await?;
            self.decode::<ApiVersionsRequest>(version, response)
        };
        let negotiation = async {
            match ask(API_VERSIONS).await {
                Ok(response) if response.error_code == 0 => Ok(Served::of(&response)),
                Err(ClientError::Lost { .. }) => {
                    Err(ClientError::Unanswered { address: self.address.clone(), has_tls: self.options.tls.is_some() })
                }
                Err(error) if !self.is_open() => Err(error),
                // A broker that does not support this version responds in version 0, which may fail to decode as this
                // version.
                _ => Ok(Served::of(&ask(0).await?)),
            }
        };
        timeout(limit, negotiation).await.unwrap_or_else(|_| Err(self.give_up(ApiVersionsRequest::API.name(), limit)))
    }

    /// Waits until the connection is closed, and returns the reason.
    async fn failure(&self) -> ClientError {
        self.requests.closed().await; // the reason is stored before the channel closes
        match self.broken.get().cloned() {
            Some(Broken::NotKafka(reason)) => self.not_kafka(reason),
            Some(Broken::NoTls(reason)) => ClientError::NoTls { address: self.address.clone(), reason },
            Some(Broken::Lost(reason)) => ClientError::Lost { address: self.address.clone(), reason },
            None => ClientError::Lost { address: self.address.clone(), reason: "it was closed".to_owned() },
        }
    }

    fn not_kafka(&self, reason: String) -> ClientError {
        ClientError::NotKafka { address: self.address.clone(), reason }
    }
}

/// Connects, with TLS if the options have it.
async fn open_stream(address: &HostPort, options: &Options, limit: Duration) -> Result<Box<dyn Stream>, NotOpened> {
    let waited_ms = limit.as_millis();
    let silent = |_| NotOpened::Unreachable(NoConnection::Silent { waited_ms });
    if let Some(network) = &options.network {
        let stream = timeout(limit, network.dial(address)).await.map_err(silent)?;
        return stream.map_err(|_| NotOpened::Unreachable(NoConnection::Rejected));
    }
    let stream = timeout(limit, connect(address)).await.map_err(silent)?.map_err(NotOpened::Unreachable)?;
    let Some(tls) = &options.tls else { return Ok(Box::new(stream)) };
    let silent =
        |_| NotOpened::Wrong(ClientError::Silent { address: address.clone(), api: "the TLS handshake", waited_ms });
    Ok(Box::new(timeout(limit, tls.connect(address, stream)).await.map_err(silent)??))
}

async fn connect(address: &HostPort) -> Result<TcpStream, NoConnection> {
    let found = lookup_host((address.host.as_str(), address.port)).await;
    let unknown = || NoConnection::UnknownName(address.host.clone());
    let mut err = unknown();
    for candidate in found.map_err(|_| unknown())? {
        match TcpStream::connect(candidate).await {
            Ok(stream) => {
                stream.set_nodelay(true).map_err(|error| NoConnection::Other(in_words(&error)))?;
                return Ok(stream);
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => err = NoConnection::Rejected,
            Err(error) => err = NoConnection::Other(in_words(&error)),
        }
    }
    Err(err)
}

/// Sends and receives frames until the connection breaks, or its last clone is dropped.
async fn run(
    stream: Box<dyn Stream>,
    mut outgoing: mpsc::Receiver<Outgoing>,
    broken: Arc<OnceLock<Broken>>,
    given_up: Arc<Notify>,
) {
    let (reading, writing) = split(stream);
    let (pending_tx, waiting) = mpsc::channel(MAX_IN_FLIGHT);
    let io_loop = async {
        let sending = pin!(send(writing, &mut outgoing, pending_tx));
        let mut receiving = pin!(receive(reading, waiting));
        tokio::select! {
            biased;
            received = &mut receiving => received,
            // After a failed write, the other half can still read why the broker closed the connection.
            sent = sending => receiving.await.and(sent),
        }
    };
    let done = tokio::select! {
        biased;
        done = io_loop => done,
        () = given_up.notified() => Err(Broken::Lost("it stopped responding".to_owned())),
    };
    if let Err(err) = done {
        broken.get_or_init(|| err);
    }
    // Closing the channel comes last: callers wait for it before they read the reason.
    drop(outgoing);
}

async fn send(
    mut stream: impl AsyncWrite + Unpin,
    outgoing: &mut mpsc::Receiver<Outgoing>,
    pending_tx: mpsc::Sender<oneshot::Sender<Bytes>>,
) -> Result<(), Broken> {
    while let Some(Outgoing { mut frame, reply }) = outgoing.recv().await {
        if pending_tx.capacity() < MAX_IN_FLIGHT {
            // The connection is busy. Let other tasks queue their requests, so that one write sends them all.
            yield_now().await;
        }
        // If the receiving half has ended, it returns the reason.
        let Ok(slot) = pending_tx.reserve().await else { return Ok(()) };
        let mut posted = Vec::new();
        // The receiving half must know of a request before its response comes.
        let mut register = |slot: mpsc::Permit<'_, _>, reply| match reply {
            Reply::Expected(response_tx) => slot.send(response_tx),
            Reply::WrittenOnly(written_tx) => posted.push(written_tx),
        };
        register(slot, reply);
        for _ in 0..outgoing.len() {
            let Ok(slot) = pending_tx.try_reserve() else { break };
            let Ok(next) = outgoing.try_recv() else { break };
            frame.append(next.frame);
            register(slot, next.reply);
        }
        stream.write_all_buf(&mut frame).await.map_err(|error| Broken::Lost(in_words(&error)))?;
        stream.flush().await.map_err(|error| Broken::Lost(in_words(&error)))?;
        for written_tx in posted {
            written_tx.send(()).ok(); // the caller may have stopped waiting
        }
    }
    Ok(())
}

/// Reads responses, and gives each to the oldest waiting request. Responses come in the order of the requests, so all
/// correlation ids are 0.
async fn receive(
    mut stream: impl AsyncRead + Unpin,
    mut waiting: mpsc::Receiver<oneshot::Sender<Bytes>>,
) -> Result<(), Broken> {
    let mut frames = FrameReader::new(MAX_FRAME_BYTES);
    let mut is_first = true;
    loop {
        let mut read = async |frames: &mut FrameReader| match stream.read_buf(frames.buffer()).await {
            Ok(0) => Err(Broken::Lost("the other end closed the connection".to_owned())),
            Ok(_) => Ok(()),
            Err(error) => Err(read_error(&error, is_first)),
        };
        // An idle connection is read too, so that the next request is not sent on one that the broker has closed.
        let next = tokio::select! {
            biased;
            next = waiting.recv() => next,
            result = read(&mut frames) => {
                result?;
                waiting.recv().await
            }
        };
        let Some(answer) = next else { return Ok(()) };
        let frame = loop {
            if let Some(frame) = frames.next_frame().map_err(not_kafka)? {
                break frame;
            }
            read(&mut frames).await?;
        };
        is_first = false;
        match wire::response_correlation_id(&frame) {
            // The caller may have given up and stopped waiting.
            Ok(0) => drop(answer.send(frame)),
            _ => return Err(Broken::NotKafka("a response to another request".to_owned())),
        }
    }
}

/// Returns the reason why a read failed. With TLS 1.3, a client learns only at its first read that the broker rejects
/// its certificate. An error at a later read is treated as a lost connection: the broker had accepted the client, so a
/// new connection may succeed.
fn read_error(error: &io::Error, is_first: bool) -> Broken {
    match objection(error).filter(|_| is_first) {
        Some(reason) => Broken::NoTls(reason),
        None => Broken::Lost(in_words(error)),
    }
}

/// Returns the reason why a frame can't be read. A TLS alert begins with the bytes 21, 3 and 3.
fn not_kafka(reason: Malformed) -> Broken {
    match reason {
        Malformed::FrameLength { announced, .. } if announced >> 8 == 0x15_03_03 => {
            Broken::NotKafka("it uses TLS, so the client must use it, too: --tls, or --user".to_owned())
        }
        reason => Broken::NotKafka(reason.to_string()),
    }
}

/// Describes an error of a connection.
fn in_words(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => "the other end closed the connection".to_owned(),
        _ => crate::os_error_message(error),
    }
}

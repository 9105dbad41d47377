//! Executes the commands of a connection, one after the other.
//!
//! The futures of rare commands are boxed. They are large, and each push and pop would otherwise copy that much.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use access::Accepted;
use broker_core::Broker;
use bytes::Bytes;
use model::Stream;
use queues::{Buffers, ClientError, Popped, QueueClient, Reading, Unavailable};
use tokio::time::{Instant, sleep, timeout};

use crate::command::{Command, Pop, SessionCommand};
use crate::error::{Effect, Error};
use crate::lists::Lists;
use crate::pushes::Pushes;
use crate::resp::{MAX_REQUEST_BYTES, Parser, Reply};
use crate::session::Session;
use crate::socket::Socket;

/// The limits of a client that has not authenticated.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_LOGIN_BYTES: usize = 16 << 10;

/// The size up to which the pushes of a pipeline are stored together, and its replies are written together.
const BATCH_BYTES: usize = 256 << 10;

/// The size of the requests that are read while replies wait, because many clients send a whole pipeline before they read. A client
/// that then reads nothing for this time is disconnected.
const MAX_PIPELINE_BYTES: usize = 128 << 20;
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause after which a connection asks again for memory that other connections hold.
const MEMORY_BACKOFF: Duration = Duration::from_millis(20);

/// The reason why a connection ends.
enum Closing {
    /// The client has left, or has asked for it.
    ByClient,
    /// The client gets this error, which is also logged.
    Rejected(String),
    /// The client can't be served any longer, which is logged. It gets no reply, so that it connects again.
    Revoked(String),
    /// Like `Revoked`, but not logged.
    BrokerStops,
}

impl From<Error> for Closing {
    fn from(error: Error) -> Self {
        if error.effect == Effect::BrokerStops { Closing::BrokerStops } else { Closing::Revoked(error.text) }
    }
}

impl From<ClientError> for Closing {
    fn from(error: ClientError) -> Self {
        Error::from(error).into()
    }
}

type Step<T = ()> = Result<T, Closing>;

struct Connection<'a> {
    socket: Socket,
    parser: Parser,
    session: Session<'a>,
    /// The pushes of a pipeline that are not stored yet.
    pipeline: Pushes,
    transaction: Transaction,
    /// The messages whose values are in the output, each with the value of [`Socket::written`] after its reply.
    unsent: VecDeque<(usize, Popped)>,
}

enum Transaction {
    None,
    Open(Pushes),
    /// A command was rejected, so `EXEC` stores nothing.
    Failed,
}

/// Serves a client until the connection ends.
pub async fn serve(broker: Arc<Broker>, mut accepted: Accepted, stream: Box<dyn Stream>) {
    let broker = &*broker;
    let Some(Some(stream)) = until_stop(broker, accepted.encrypt_if_required(stream, "rediss")).await else { return };
    let mut connection = Connection {
        socket: Socket::new(stream),
        parser: Parser::default(),
        session: Session::new(broker, &accepted),
        pipeline: Pushes::default(),
        transaction: Transaction::None,
        unsent: VecDeque::new(),
    };
    let Err(closing) = connection.run(broker).await;
    if let Closing::Rejected(reason) | Closing::Revoked(reason) = &closing {
        broker.access.warn_of_close(accepted.peer().address, &format!("Redis: {reason}"));
    }
    match closing {
        Closing::ByClient => {}
        Closing::Rejected(reason) => connection.reply(&Reply::Error(Error::new(format!("ERR {reason}")))),
        // The values in its output have returned to their lists.
        Closing::Revoked(_) | Closing::BrokerStops => return,
    }
    until_stop(broker, connection.socket.close()).await;
}

/// Cancels work when the broker stops. While a client uses lists, [`QueueClient::revoked`] covers that.
async fn until_stop<T>(broker: &Broker, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        result = work => Some(result),
        () = broker.stop.requested() => None,
    }
}

impl Connection<'_> {
    async fn run(&mut self, broker: &Broker) -> Step<!> {
        let too_late = |_| Closing::Rejected(format!("the client has not authenticated in {LOGIN_TIMEOUT:?}"));
        let login = until_stop(broker, timeout(LOGIN_TIMEOUT, Box::pin(self.await_login()))).await;
        login.ok_or(Closing::BrokerStops)?.map_err(too_late)??;
        loop {
            let connected = Box::pin(broker.queues.connect(self.session.peer.clone(), None)).await;
            let (queues, notices) = connected.map_err(|error| match error {
                ClientError::Unavailable(Unavailable::Stopping) => Closing::BrokerStops,
                error => Closing::Rejected(error.to_string()),
            })?;
            let mut lists = Lists { broker, queues: &queues, notices };
            tokio::select! {
                biased;
                result = self.serve_user(&mut lists) => result?,
                reason = queues.revoked() => return Err(reason.into()),
            }
        }
    }

    async fn await_login(&mut self) -> Step {
        while self.session.needs_login() {
            match self.next_request(MAX_LOGIN_BYTES)?.map(|words| Command::parse(&words, &self.session.database)) {
                Some(Ok(Command::Session(command))) => self.run_in_session(command).await?,
                Some(Ok(_)) => self.reply(&Reply::Error(Session::no_login())),
                Some(Err(error)) => self.reply(&Reply::Error(error)),
                None if self.socket.has_ended => return Err(Closing::ByClient),
                None if !self.socket.output.is_empty() => self.socket.write(false).await,
                None => {
                    self.socket.flush().await;
                    self.socket.read().await;
                }
            }
        }
        Ok(())
    }

    /// Serves the client until it logs in again.
    async fn serve_user(&mut self, lists: &mut Lists<'_>) -> Step {
        let logins = self.session.logins;
        while self.session.logins == logins {
            match self.next_request(MAX_REQUEST_BYTES) {
                Ok(Some(words)) => charge_time(lists.queues, pin!(self.execute(words, lists))).await?,
                no_request => {
                    let unparsed_bytes = self.socket.input.len();
                    self.store_pipeline(lists).await?;
                    self.flush(lists.queues).await?;
                    no_request?;
                    // A flush that has to wait reads too.
                    if self.socket.input.len() == unparsed_bytes {
                        self.read(lists.queues).await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns `None` if more input is needed.
    fn next_request(&mut self, max_bytes: usize) -> Step<Option<Vec<Bytes>>> {
        let parsed = self.parser.parse(&mut self.socket.input, max_bytes);
        parsed.map_err(|reason| Closing::Rejected(format!("Protocol error: {reason}")))
    }

    async fn execute(&mut self, words: Vec<Bytes>, lists: &mut Lists<'_>) -> Step {
        let command = Command::parse(&words, &self.session.database);
        if !matches!(&command, Ok(Command::Push(push)) if self.pipeline.accepts(push, BATCH_BYTES)) {
            self.store_pipeline(lists).await?;
        }
        // Popped values must leave their lists before another kind of command looks at them, or waits.
        let is_plain_pop = matches!(command, Ok(Command::Pop(Pop::Now { .. })));
        let may_block = !is_plain_pop && matches!(command, Ok(Command::Pop(_)));
        if may_block || (!self.unsent.is_empty() && !is_plain_pop) || self.socket.output.len() >= BATCH_BYTES {
            self.flush(lists.queues).await?;
        }
        if !matches!(self.transaction, Transaction::None)
            && !matches!(command, Ok(Command::Session(SessionCommand::Quit)))
        {
            return Box::pin(self.run_in_transaction(command, lists)).await;
        }
        let result = match command {
            Ok(Command::Session(command)) => return Box::pin(self.run_in_session(command)).await,
            Ok(Command::Push(push)) => {
                self.pipeline.add(push, lists.queues.now_ms());
                return Ok(());
            }
            Ok(Command::Pop(pop)) => match lists.pop(pop, &self.session.database, &mut self.socket).await {
                Ok((reply, Some(popped))) => {
                    self.reply(&reply);
                    self.unsent.push_back((self.socket.written + self.socket.output.len(), popped));
                    return Ok(());
                }
                other => other.map(|(reply, _)| reply),
            },
            Ok(Command::List(command)) => Box::pin(lists.run(command, &self.session.database)).await,
            Ok(Command::Multi) => {
                self.transaction = Transaction::Open(Pushes::default());
                Ok(Reply::OK)
            }
            Ok(Command::Exec) => Err(Error::new("ERR EXEC without MULTI")),
            Ok(Command::Discard) => Err(Error::new("ERR DISCARD without MULTI")),
            Err(error) => Err(error),
        };
        self.answer(result)
    }

    async fn run_in_session(&mut self, command: SessionCommand) -> Step {
        let is_quit = matches!(command, SessionCommand::Quit);
        let result = self.session.run(command).await;
        self.answer(result)?;
        if is_quit { Err(Closing::ByClient) } else { Ok(()) }
    }

    async fn run_in_transaction(&mut self, command: Result<Command, Error>, lists: &mut Lists<'_>) -> Step {
        let queued = Ok(Reply::Status("QUEUED"));
        let result;
        (self.transaction, result) = match (std::mem::replace(&mut self.transaction, Transaction::None), command) {
            (Transaction::Open(mut pushes), Ok(Command::Push(push))) if pushes.accepts(&push, MAX_REQUEST_BYTES) => {
                pushes.add(push, lists.queues.now_ms());
                (Transaction::Open(pushes), queued)
            }
            (Transaction::Failed, Ok(Command::Push(_))) => (Transaction::Failed, queued),
            (Transaction::Open(pushes), Ok(Command::Exec)) => {
                (Transaction::None, pushes.store(lists).await.map(Reply::Array))
            }
            (_, Ok(Command::Exec)) => {
                (Transaction::None, Err(Error::new("EXECABORT Transaction discarded because of previous errors.")))
            }
            (_, Ok(Command::Discard)) => (Transaction::None, Ok(Reply::OK)),
            (same, Ok(Command::Multi)) => (same, Err(Error::new("ERR MULTI calls can not be nested"))),
            (_, Ok(_)) => {
                let reason = "ERR in Tidelog, a transaction has only pushes to one end of one list, of up to 17 MiB; \
                              send other commands without MULTI";
                (Transaction::Failed, Err(Error::new(reason)))
            }
            (_, Err(error)) => (Transaction::Failed, Err(error)),
        };
        self.answer(result)
    }

    async fn store_pipeline(&mut self, lists: &mut Lists<'_>) -> Step {
        for reply in std::mem::take(&mut self.pipeline).store(lists).await? {
            self.reply(&reply);
        }
        Ok(())
    }

    fn answer(&mut self, result: Result<Reply, Error>) -> Step {
        match result {
            Err(error) if error.ends_connection() => return Err(error.into()),
            result => self.reply(&result.unwrap_or_else(Reply::Error)),
        }
        Ok(())
    }

    fn reply(&mut self, reply: &Reply) {
        reply.encode(self.session.version, &mut self.socket.output);
    }

    /// Writes the replies, and acknowledges the values in each one that is written. The others return to their lists.
    async fn flush(&mut self, queues: &QueueClient) -> Step {
        while !self.socket.output.is_empty() {
            if self.report_buffers(queues) == Reading::Allowed && self.socket.input.len() < MAX_PIPELINE_BYTES {
                self.socket.write(true).await;
            } else if timeout(WRITE_TIMEOUT, self.socket.write(false)).await.is_err() {
                return Err(Closing::Revoked(
                    "the client sends a pipeline without reading; send shorter ones".to_owned(),
                ));
            }
            while let Some((_, popped)) = self.unsent.pop_front_if(|(end, _)| *end <= self.socket.written) {
                queues.finish(popped)?;
            }
        }
        self.unsent.drain(..).for_each(|(_, popped)| drop(queues.put_back(popped)));
        self.socket.flush().await;
        Ok(())
    }

    /// Waits for input, as far as the broker has memory for it.
    async fn read(&mut self, queues: &QueueClient) -> Step {
        match self.report_buffers(queues) {
            _ if self.socket.has_ended => return Err(Closing::ByClient),
            Reading::Allowed => self.socket.read().await,
            Reading::HasTurn => timeout(MEMORY_BACKOFF, self.socket.read()).await.unwrap_or_default(),
            Reading::Waiting => sleep(MEMORY_BACKOFF).await,
            Reading::Stalled => {
                let reason = "other clients wait for the memory of an unfinished request; send it faster";
                return Err(Closing::Rejected(reason.to_owned()));
            }
        }
        Ok(())
    }

    fn report_buffers(&self, queues: &QueueClient) -> Reading {
        let queued_bytes = if let Transaction::Open(pushes) = &self.transaction { pushes.bytes } else { 0 };
        let incomplete_bytes = self.socket.input.len() + self.parser.bytes + queued_bytes;
        let output_bytes = self.socket.output.len();
        queues.report_buffers(Buffers { incomplete_bytes, in_flight_bytes: 0, output_bytes }).reading
    }
}

/// Runs a command, and then pauses if its CPU time exceeds the client's quota.
async fn charge_time(queues: &QueueClient, mut command: Pin<&mut impl Future<Output = Step>>) -> Step {
    if !queues.client().access.has_quotas() {
        return command.await;
    }
    let mut spent = Duration::ZERO;
    let timed = poll_fn(|task| {
        let begun = Instant::now();
        let polled = command.as_mut().poll(task);
        spent += begun.elapsed();
        polled
    });
    timed.await?;
    if let pause_ms @ 1.. = queues.client().charge_time(spent) {
        sleep(Duration::from_millis(pause_ms.unsigned_abs().into())).await;
    }
    Ok(())
}

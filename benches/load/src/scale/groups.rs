//! Many groups whose members only send heartbeats.

use std::process::Command;
use std::time::{Duration, Instant};

use bytes::Bytes;
use testkit::process::Child;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::{sleep, sleep_until};
use wire::StrBytes;
use wire::messages::join_group_request::JoinGroupRequestProtocol;
use wire::messages::{FindCoordinatorRequest, GroupId, HeartbeatRequest, JoinGroupRequest, Request, SyncGroupRequest};

use super::{all, connect, mib, print_figure, seconds, share_of_a_core, usage};
use crate::Failure;
use crate::contender::Started;
use crate::exchange::Exchange;
use crate::requests::encode;
use testkit::process::Usage;

const GROUPS: usize = 1_000;
const MEMBERS: usize = 10;

/// The default of clients' `heartbeat.interval.ms`.
const HEARTBEAT: Duration = Duration::from_secs(3);

// The versions of the requests. In newer ones of JoinGroup, a member joins with two requests.
const FIND: i16 = 3;
const JOIN: i16 = 3;
const SYNC: i16 = 3;
const BEAT: i16 = 3;

pub(super) async fn measure(broker: &mut Started, idle: Duration) -> Result<(), Failure> {
    let before = usage(broker)?;
    let begun = Instant::now();
    find_coordinator(&broker.address()).await?;
    let exchanges = connect(&broker.address(), GROUPS * MEMBERS, |_, exchange| async { Ok(exchange) }).await?;
    let joining = exchanges.into_iter().enumerate().map(|(number, exchange)| Member::join(number, exchange));
    let members = all(joining).await?;
    print_figure("1,000 groups of 10 members, all joined after", &seconds(begun.elapsed()), "");
    let grown = usage(broker)?.memory_kib.saturating_sub(before.memory_kib);
    print_figure("  memory for them and their connections", &mib(grown), "");
    let heartbeat = members.first().ok_or("no members")?.heartbeat.clone();
    let share = during_heartbeats(members, share_of_a_core(|| usage(broker), sleep(idle))).await?;
    print_figure("  heartbeats, of one core", &share, "5 %");

    // The same load on a server without groups shows the cost of the sockets alone.
    let mut server = Child::spawn(Command::new(std::env::current_exe()?).args(["scale", "--answer-heartbeats"]))?;
    let address = server.wait_for_line("say its address", HEARTBEAT, |line| Some(line.to_owned()))?;
    let exchanges = connect(&address, GROUPS * MEMBERS, |_, exchange| async { Ok(exchange) }).await?;
    let members = exchanges.into_iter().map(|exchange| Member { exchange, heartbeat: heartbeat.clone() }).collect();
    let used = || Usage::of(server.id()).ok_or_else(|| "the server is gone".into());
    let share = during_heartbeats(members, share_of_a_core(used, sleep(idle))).await?;
    print_figure("  the same by a server that does nothing else", &share, "");
    Ok(())
}

/// Answers heartbeats without any groups, until the process is killed. The first printed line is the server's address.
pub(super) async fn answer_heartbeats() -> Result<(), Failure> {
    /// The length, the correlation id, the throttle time, and the error code.
    const ANSWER: [u8; 14] = [0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    loop {
        let (mut stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        tokio::spawn(async move {
            let mut request = [0; 256];
            while stream.read(&mut request).await.is_ok_and(|length| length > 0) {
                stream.write_all(&ANSWER).await.ok();
            }
        });
    }
}

/// Makes the members send heartbeats during a measurement. The measurement begins after each has sent its first one.
async fn during_heartbeats<T>(
    members: Vec<Member>,
    measure: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let beats = all(members.into_iter().enumerate().map(|(number, member)| member.beat(number)));
    let measured = async {
        sleep(HEARTBEAT).await;
        measure.await
    };
    tokio::select! {
        failed = beats => Err(failed.err().unwrap_or("no heartbeats".into())),
        measured = measured => measured,
    }
}

/// A member of a group, with its own connection.
struct Member {
    exchange: Exchange,
    heartbeat: Bytes,
}

impl Member {
    /// Joins the group. A member that leads the group sends an empty assignment.
    async fn join(number: usize, mut exchange: Exchange) -> Result<Self, Failure> {
        let group = GroupId(text(format!("group-{}", number / MEMBERS)));
        let protocol = JoinGroupRequestProtocol::default().with_name(text("range".to_owned()));
        let join = JoinGroupRequest::default()
            .with_group_id(group.clone())
            .with_session_timeout_ms(45_000)
            .with_rebalance_timeout_ms(300_000)
            .with_protocol_type(text("consumer".to_owned()))
            .with_protocols(vec![protocol]);
        let joined = call(&mut exchange, JOIN, &join).await?;
        check(joined.error_code)?;
        let sync = SyncGroupRequest::default()
            .with_group_id(group.clone())
            .with_member_id(joined.member_id.clone())
            .with_generation_id(joined.generation_id);
        check(call(&mut exchange, SYNC, &sync).await?.error_code)?;
        let heartbeat = HeartbeatRequest::default()
            .with_group_id(group)
            .with_member_id(joined.member_id)
            .with_generation_id(joined.generation_id);
        Ok(Member { exchange, heartbeat: encode(BEAT, &heartbeat)? })
    }

    /// Sends heartbeats. Each member has its own times, so that all heartbeats are spread evenly.
    async fn beat(mut self, number: usize) -> Result<(), Failure> {
        let mut due = tokio::time::Instant::now() + HEARTBEAT * number as u32 / (GROUPS * MEMBERS) as u32;
        loop {
            sleep_until(due).await;
            due += HEARTBEAT;
            self.exchange.send(&self.heartbeat).await?;
            let (answer, _) = self.exchange.receive().await?;
            check(wire::decode_response::<HeartbeatRequest>(BEAT, answer)?.error_code)?;
        }
    }
}

/// Asks for the coordinator until there is one. The first request creates the topic for the groups.
async fn find_coordinator(address: &str) -> Result<(), Failure> {
    const LIMIT: Duration = Duration::from_secs(60);
    const BACKOFF: Duration = Duration::from_millis(10);
    let mut exchange = Exchange::connect(address).await?;
    let find = FindCoordinatorRequest::default().with_key(text("group-0".to_owned()));
    let asked = async {
        while call(&mut exchange, FIND, &find).await?.error_code != 0 {
            sleep(BACKOFF).await;
        }
        Ok(())
    };
    tokio::time::timeout(LIMIT, asked).await.map_err(|_| "no coordinator within a minute")?
}

async fn call<R: Request>(exchange: &mut Exchange, version: i16, request: &R) -> Result<R::Response, Failure> {
    exchange.send(&encode(version, request)?).await?;
    let (answer, _) = exchange.receive().await?;
    Ok(wire::decode_response::<R>(version, answer)?)
}

fn check(error: i16) -> Result<(), Failure> {
    if error == 0 { Ok(()) } else { Err(format!("a member was refused with error code {error}").into()) }
}

fn text(text: String) -> StrBytes {
    StrBytes::from_string(text)
}

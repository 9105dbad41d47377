//! The commands that concern the connection: the handshake, the login and the database.

use access::{Accepted, Peer};
use broker_core::Broker;
use bytes::Bytes;

use crate::command::{Login, SessionCommand};
use crate::error::{Error, Result};
use crate::keys::Database;
use crate::resp::{Reply, Version};

/// The version of Redis that clients see. It is the first with all commands of this port, so they expect no later ones.
const REDIS_VERSION: &str = "6.2.0";

/// The state that a client's commands have set.
pub(crate) struct Session<'a> {
    broker: &'a Broker,
    accepted: &'a Accepted,
    pub(crate) peer: Peer,
    /// The number of successful logins.
    pub(crate) logins: u64,
    pub(crate) version: Version,
    pub(crate) database: Database,
    name: Option<Bytes>,
    library: String,
}

impl<'a> Session<'a> {
    pub(crate) fn new(broker: &'a Broker, accepted: &'a Accepted) -> Self {
        Session {
            broker,
            accepted,
            peer: accepted.peer().clone(),
            logins: 0,
            version: Version::Resp2,
            database: Database::default(),
            name: None,
            library: "Redis".to_owned(),
        }
    }

    pub(crate) fn needs_login(&self) -> bool {
        self.peer.listener.has_login && self.logins == 0
    }

    pub(crate) fn no_login() -> Error {
        Error::new("NOAUTH Authentication required. Send AUTH with a user from `tidelog user add`, and its password.")
    }

    pub(crate) async fn run(&mut self, command: SessionCommand) -> Result<Reply> {
        match command {
            SessionCommand::Hello { version, login, name } => return self.hello(version, login, name).await,
            SessionCommand::Auth(login) => self.log_in(login).await?,
            SessionCommand::Quit => {}
            _ if self.needs_login() => return Err(Session::no_login()),
            SessionCommand::Ping => return Ok(Reply::Status("PONG")),
            SessionCommand::Echo(text) => return Ok(Reply::Bulk(text)),
            SessionCommand::Info => return Ok(info()),
            SessionCommand::GetName => return Ok(self.name.clone().map_or(Reply::NoBulk, Reply::Bulk)),
            SessionCommand::Id => return Ok(Reply::Integer(self.peer.connection)),
            SessionCommand::Select(database) => self.database = database,
            SessionCommand::SetName(name) => self.set_name(&name),
            SessionCommand::SetInfo(attribute, value) if attribute.eq_ignore_ascii_case(b"lib-name") => {
                self.library = format!("Redis {}", label(&value));
            }
            SessionCommand::SetInfo(_, version) => {
                self.peer.stats.software.get_or_init(|| (self.library.clone(), label(&version)));
            }
        }
        Ok(Reply::OK)
    }

    async fn hello(&mut self, version: Option<i64>, login: Option<Login>, name: Option<Bytes>) -> Result<Reply> {
        let version = match version {
            None => self.version,
            Some(2) => Version::Resp2,
            Some(3) => Version::Resp3,
            Some(_) => return Err(Error::new("NOPROTO unsupported protocol version")),
        };
        match login {
            Some(login) => self.log_in(login).await?,
            None if self.needs_login() => return Err(Session::no_login()),
            None => {}
        }
        if let Some(name) = name {
            self.set_name(&name);
        }
        self.version = version;
        Ok(Reply::Map(vec![
            ("server", Reply::text("tidelog")),
            ("version", Reply::text(REDIS_VERSION)),
            ("proto", Reply::Integer(version as u64)),
            ("id", Reply::Integer(self.peer.connection)),
            ("mode", Reply::text("standalone")),
            ("role", Reply::text("master")),
            ("modules", Reply::Array(Vec::new())),
        ]))
    }

    /// A listener without logins takes any password, as it does in the other protocols.
    async fn log_in(&mut self, Login(user, password): Login) -> Result<()> {
        if !self.peer.listener.has_login {
            return Ok(());
        }
        let [user, password] = [&user, &password].map(|text| String::from_utf8_lossy(text));
        let Some(login) = self.broker.access.log_in_with_password(&self.peer, &user, &password).await else {
            let reason = format!("user '{user:.100}' is unknown, or the password is wrong");
            self.accepted.log_rejection(&format!("authentication failed: {reason}"));
            return Err(Error::new(format!("WRONGPASS invalid username-password pair: {reason}")));
        };
        self.peer.log_in(login);
        self.logins += 1;
        Ok(())
    }

    fn set_name(&mut self, name: &[u8]) {
        self.name = (!name.is_empty()).then(|| label(name).into());
    }
}

/// Returns a client's text in the length that the broker keeps.
fn label(text: &[u8]) -> String {
    format!("{:.256}", String::from_utf8_lossy(text))
}

/// Returns the lines that clients look for before their first command.
fn info() -> Reply {
    Reply::text(format!(
        "# Server\r\nredis_version:{REDIS_VERSION}\r\ntidelog_version:{}\r\nredis_mode:standalone\r\n\r\n\
         # Persistence\r\nloading:0\r\n\r\n# Replication\r\nrole:master\r\n\r\n# Cluster\r\ncluster_enabled:0\r\n",
        env!("CARGO_PKG_VERSION")
    ))
}

//! Creates what must exist when a broker has started, and again after each reset.

use std::sync::{Arc, Weak};
use std::time::Duration;

use broker::{Broker, Running};
use cli::SetupFile;
use client::{Client, Login, Options};
use container::Definitions;
use controller::TopicSpec;
use model::HostPort;
use setup::Seeding;
use tokio::time::{Instant, sleep};

use crate::own_client::OwnListener;
use crate::secure::Administrator;

/// The time for which a setup file waits for the brokers that its replication factors need.
const WAIT_FOR_BROKERS: Duration = Duration::from_secs(60);
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// A definitions file is one request, even with thousands of queues.
const IMPORT_TIMEOUT: Duration = Duration::from_secs(3600);

pub(super) struct Initial {
    /// It is weak, because the broker owns this.
    broker: Weak<Broker>,
    /// The topics of `KAFKA_CREATE_TOPICS`.
    topics: Vec<TopicSpec>,
    definitions: Vec<Definitions>,
    setup: Option<SetupFile>,
    /// The address and the options of a client for the last two, if there is one of them.
    client: Option<(HostPort, Options)>,
}

impl Initial {
    pub(super) fn new(
        running: &Running,
        topics: Vec<TopicSpec>,
        definitions: Vec<Definitions>,
        setup: Option<SetupFile>,
        administrator: Option<&Administrator>,
    ) -> Result<Arc<Self>, String> {
        let client =
            (setup.is_some() || !definitions.is_empty()).then(|| client(running, administrator)).transpose()?;
        Ok(Arc::new(Initial { broker: Arc::downgrade(&running.broker), topics, definitions, setup, client }))
    }

    pub(super) async fn create(self: Arc<Self>) -> Result<(), String> {
        let Some(broker) = self.broker.upgrade() else { return Ok(()) };
        container::create_topics(&broker, self.topics.clone()).await;
        let Some((address, options)) = &self.client else { return Ok(()) };
        // A client's connections count towards the broker's limits, so they are not kept.
        let connect = |timeout| Client::new(vec![address.clone()], Options { timeout, ..options.clone() });
        for (name, file) in &self.definitions {
            admin::import_definitions(&connect(IMPORT_TIMEOUT), None, file.to_string().into())
                .await
                .map_err(|error| format!("{name}: {error}"))?;
        }
        let Some(file) = &self.setup else { return Ok(()) };
        let (client, deadline) = (connect(options.timeout), Instant::now() + WAIT_FOR_BROKERS);
        // An ephemeral broker is empty here, except for the records of producers that stayed connected.
        let seeding = if broker.config().is_ephemeral() { Seeding::Always } else { Seeding::OnlyFirst };
        loop {
            match file.apply(&client, seeding).await {
                Err(error)
                    if error.lacks_brokers()
                        && broker.config().cluster_config().is_some()
                        && Instant::now() < deadline =>
                {
                    sleep(RETRY_BACKOFF).await;
                }
                applied => return applied.map_err(|error| file.locate(&error)),
            }
        }
    }
}

/// Returns the address and the options of a client of this broker, which is the administrator if it has to log in.
fn client(running: &Running, administrator: Option<&Administrator>) -> Result<(HostPort, Options), String> {
    let config = running.broker.config();
    let listener = OwnListener::choose(&config, running).ok_or("--apply needs a listener")?;
    let mut options = listener.options("tidelog-apply").ok_or("--apply can't read the broker's own certificate")?;
    if listener.security.protocol.has_login() {
        let mechanism = listener.security.mechanisms.iter().find(|mechanism| **mechanism != "OAUTHBEARER");
        let login = administrator.zip(mechanism).and_then(|(it, mechanism)| {
            let (user, mechanism) = (it.name.clone(), (*mechanism).to_owned());
            Some(Login { user, password: it.password.clone()?, mechanism, by_token: false })
        });
        options.login = Some(login.ok_or(
            "--apply and load_definitions log in as the first user in super.users, and need that password: set \
             TIDELOG_ADMIN_PASSWORD or --admin-password-file, or run `tidelog apply` instead",
        )?);
    }
    Ok((listener.address, options))
}

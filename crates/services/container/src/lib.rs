//! `tidelog serve --container`: the defaults of the image, and the configuration that users have written for the images
//! `apache/kafka`, `bitnami/kafka`, `confluentinc/cp-kafka` and `rabbitmq`.
//!
//! That configuration is read into [`Properties`], under the names of `server.properties`. Each module then replaces the
//! properties that it knows by Tidelog's settings. All others keep their names.
//!
//! | module | job |
//! |---|---|
//! | `properties` | reads the variables and a mounted `server.properties` |
//! | `listeners` | the listeners for clients, and the one for controllers |
//! | `quorum` | the cluster: voters, roles, and the cluster secret |
//! | `rabbitmq` | RabbitMQ's variables and files |
//! | `security` | mounted key stores and JAAS files |
//! | `topics` | the topics in `KAFKA_CREATE_TOPICS` |
//! | `users` | the users in Bitnami's variables |
//! | `volume` | the data directory |

mod listeners;
mod properties;
mod quorum;
mod rabbitmq;
mod security;
#[cfg(test)]
mod tests;
mod topics;
mod users;
mod volume;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use broker_core::Broker;
use config::{BrokerConfig, Origin, Sources};
use controller::TopicSpec;

use crate::properties::Properties;
use crate::quorum::Quorum;
pub use crate::rabbitmq::{Definitions, RabbitMq};
pub use crate::topics::create_topics;
use crate::users::Users;

/// The directory whose scripts Bitnami's image runs at its first start.
const INIT_SCRIPTS: &str = "docker-entrypoint-initdb.d";

/// The work that remains once the broker runs.
pub struct Container {
    users: Users,
    topics: Vec<TopicSpec>,
    /// True if this node is only a controller in Kafka, so that no client expects partitions on it.
    is_controller_only: bool,
    /// `None` unless the container replaces RabbitMQ.
    pub rabbitmq: Option<RabbitMq>,
}

impl Container {
    /// Adds the container's configuration to `sources`. `root` is the root of its file system.
    pub fn configure(sources: &mut Sources, root: &Path) -> Result<Container, Box<dyn Error>> {
        let mut properties = Properties::read(&sources.environment, root)?;
        security::translate(&mut properties, root)?;
        let users = Users::take(&mut properties)?;
        let topics = topics::take(&mut properties, &sources.environment);
        let is_for_kafka = properties.get("zookeeper.connect").or(properties.get("process.roles")).is_some();
        let controller_listener = listeners::translate(&mut properties);
        let quorum = Quorum::translate(&mut properties, controller_listener, &sources.host_name)?;
        properties.drop_unused();
        if root.join(INIT_SCRIPTS).exists() {
            tracing::warn!("the scripts in /{INIT_SCRIPTS} are not run: run them in a container of their own");
        }
        let has_listeners = properties.get("listeners").or(properties.get("advertised.listeners")).is_some();
        let replaces_rabbitmq = rabbitmq::is_wanted(&sources.environment, root, is_for_kafka || has_listeners)?;
        let rabbitmq =
            replaces_rabbitmq.then(|| RabbitMq::configure(&mut properties, &sources.environment, root)).transpose()?;
        sources.of_kafka = properties.into_settings();

        // The defaults depend on all other sources, such as TIDELOG_SECURE.
        let config = BrokerConfig::load(sources)?;
        let is_unset = |name: &str| matches!(config.origin(name), Origin::Default | Origin::Secure);
        let mut defaults = Vec::new();
        if is_unset("listeners") {
            let name = config.listeners().first().map_or("PLAINTEXT", |listener| &listener.name);
            defaults.push(("listeners", format!("{name}://0.0.0.0:9092")));
            if is_unset("advertised.listeners") {
                // Kafka advertises the container's host name. Without its configuration, clients are on the host.
                let host = if is_for_kafka { "" } else { "localhost" };
                defaults.push(("advertised.listeners", format!("{name}://{host}:9092")));
            }
        }
        if let Some(rabbitmq) = &rabbitmq {
            defaults.extend(Some(("super.users", rabbitmq.super_users(&config)?)).filter(|(name, _)| is_unset(name)));
        }
        if is_unset("http") {
            defaults.push(("http", ":9644".to_owned()));
        }
        let mut data_dir = config.data_dir();
        if ["data-dir", "log.dirs", "log.dir"].into_iter().all(is_unset) {
            data_dir = volume::default_data_dir(root);
            defaults.push(("data-dir", data_dir.display().to_string()));
        }
        volume::reject_other_data(&data_dir)?;
        volume::check_permission(&data_dir)?;
        if is_unset("cluster.secret") && is_unset("cluster.secret.file") {
            defaults.extend(quorum.default_secret(&config)?.map(|secret| ("cluster.secret", secret)));
        }
        let defaults = defaults.into_iter().map(|(name, value)| (name.to_owned(), (value, Origin::Container)));
        sources.of_kafka.extend(defaults);
        Ok(Container { users, topics, is_controller_only: quorum.is_controller_only, rabbitmq })
    }

    /// Returns the topics for [`create_topics`].
    pub fn take_topics(&mut self) -> Vec<TopicSpec> {
        std::mem::take(&mut self.topics)
    }

    /// Applies what needs a running broker.
    pub async fn finish_start(&self, broker: &Arc<Broker>) -> Result<(), Box<dyn Error>> {
        self.users.apply(broker).await?;
        if self.is_controller_only {
            // The node stays in the cluster, since the brokers find each other through its address.
            let broker = broker.clone();
            model::spawn(async move { broker.set_drained(true).await });
        }
        Ok(())
    }

    /// Returns the line that scripts wait for. Each of Testcontainers' modules waits for one of its phrases.
    pub fn announcement(&self, config: &BrokerConfig) -> String {
        if self.rabbitmq.is_some() {
            let port = config.amqp().map(|it| it.bind.port);
            let tls = port.map(|port| format!("\nstarted TLS (SSL) listener on [::]:{port}")).unwrap_or_default();
            return format!("{tls}\nServer startup complete; Tidelog serves RabbitMQ's clients.\n");
        }
        format!(
            "\n[KafkaServer id={}] started. Kafka Server started. Transitioning from RECOVERY to RUNNING.\n",
            config.node_id()
        )
    }
}

/// Returns the place of an absolute path in the container.
fn inside(root: &Path, path: &str) -> PathBuf {
    root.join(path.trim_start_matches('/'))
}

fn read(path: &Path) -> Result<String, String> {
    text_file::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

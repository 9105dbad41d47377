//! The URLs of the pages, and the router that mounts the APIs beside them.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::middleware::from_fn_with_state;
use axum::response::IntoResponse;
use axum::routing::{any, get, post};
use axum::{Extension, Router};
use client::Client;
use http_common::{Access, Bodies, Failure, MetadataVersion, PrepareLogin, ReadRetryTimeout, Site};

use crate::management;
use crate::middleware::guard;
use crate::web::History;
use crate::web::broker_history::BrokerHistory;
use crate::web::layout::{SCRIPT, STYLES};
use crate::web::pages::{
    access, amqp, api, clients, cluster, dead_letters, download, group, groups, login, mirrors, move_offsets,
    new_queue, new_user, overview, queue, queue_actions, queues, record, records, schema_actions, send, settings,
    subject, subjects, topic, topics, transactions, users,
};

/// The time for which a page retries a lookup. After that, it shows what is available.
const PAGE_RETRY_TIMEOUT: Duration = Duration::from_secs(3);

/// The web console, the schema registry and the records API of one cluster.
#[derive(Clone)]
pub struct Console {
    site: Arc<Site>,
    history: Arc<History>,
}

/// The information that a console gets from the broker that it runs in.
pub struct HostingBroker {
    /// The samples that the broker records.
    pub history: BrokerHistory,
    /// Returns the version of the cluster's metadata. Logins and topics are cached until it changes.
    pub metadata_version: MetadataVersion,
    /// The memory budget for the bodies of all requests.
    pub body_bytes: usize,
    /// The broker's part of a login.
    pub prepare_login: Option<PrepareLogin>,
}

impl Console {
    /// Creates the console of a cluster. `client` is used for all users who are not logged in.
    pub fn new(client: Client, access: Access, broker: Option<HostingBroker>) -> Self {
        let bodies = broker.as_ref().map_or_else(Bodies::default, |it| Bodies::new(it.body_bytes));
        let prepare_login = broker.as_ref().and_then(|it| it.prepare_login.clone());
        let (broker_history, metadata_version) = broker.map(|it| (it.history, it.metadata_version)).unzip();
        let history = Arc::new(History::new(broker_history));
        Console { site: Arc::new(Site::new(client, access, metadata_version, bodies, prepare_login)), history }
    }

    /// Returns the router of all URLs.
    pub fn router(&self) -> Router {
        let pages = Router::new()
            .route("/", get(overview::show))
            .route("/login", get(login::form).post(login::log_in))
            .route("/logout", post(login::log_out))
            .route("/topics", get(topics::show).post(topics::create))
            .route("/topics/{topic}", get(records::show))
            .route("/topics/{topic}/download", get(download::download))
            .route("/new/topic", get(topics::form))
            .route("/topics/{topic}/send", get(send::form).post(send::send))
            .route("/topics/{topic}/partitions", get(topic::partitions).post(topic::add_partitions))
            .route("/topics/{topic}/readers", get(topic::readers))
            .route("/topics/{topic}/settings", get(settings::of_topic).post(settings::change_topic))
            .route("/topics/{topic}/delete", get(topic::delete_form).post(topic::delete))
            .route("/topics/{topic}/empty", get(topic::empty_form).post(topic::empty))
            .route("/topics/{topic}/{partition}/{offset}", get(record::show))
            .route("/topics/{topic}/{partition}/{offset}/value", get(record::value))
            .route("/groups", get(groups::show))
            .route("/groups/{group}", get(group::show))
            .route("/groups/{group}/move", get(move_offsets::form).post(move_offsets::commit))
            .route("/groups/{group}/delete", get(group::delete_form).post(group::delete))
            .route("/queues", get(queues::show).post(new_queue::create))
            .route("/new/queue", get(new_queue::form))
            .route("/queues/{queue}", get(queue::show))
            .route("/queues/{queue}/redrive", get(dead_letters::redrive_form).post(dead_letters::redrive_chosen))
            .route("/queues/{queue}/drop", get(dead_letters::drop_form).post(dead_letters::drop_all))
            .route("/queues/{queue}/delete", get(queue_actions::delete_form).post(queue_actions::delete))
            .route("/queues/{queue}/purge", get(queue_actions::purge_form).post(queue_actions::purge))
            .route("/queues/{queue}/replay", post(queue_actions::replay))
            .route("/amqp", get(amqp::list))
            .route("/amqp/{list}", get(amqp::list))
            .route("/amqp/queues/{vhost}/{queue}", get(queue::show))
            .route(
                "/amqp/queues/{vhost}/{queue}/redrive",
                get(dead_letters::redrive_form).post(dead_letters::redrive_chosen),
            )
            .route("/amqp/queues/{vhost}/{queue}/replay", post(queue_actions::replay))
            .route("/amqp/queues/{vhost}/{queue}/purge", get(queue_actions::purge_form).post(queue_actions::purge))
            .route("/amqp/queues/{vhost}/{queue}/delete", get(queue_actions::delete_form).post(queue_actions::delete))
            .route("/registry", get(subjects::show).post(subjects::set_default_compatibility))
            .route("/registry/{subject}", get(subject::show).post(subject::set_compatibility))
            .route("/registry/{subject}/delete", get(schema_actions::delete_form).post(schema_actions::delete))
            .route("/new/schema", get(schema_actions::form).post(schema_actions::register))
            .route("/clients", get(clients::show))
            .route("/mirrors", get(mirrors::show))
            .route("/transactions", get(transactions::show))
            .route("/transactions/abort", post(transactions::abort))
            .route("/users", get(users::show).post(new_user::create))
            .route("/users/new", get(new_user::form))
            .route("/tidelog-ca.pem", get(new_user::ca_certificate))
            .route("/users/{user}/remove", get(users::removal_form).post(users::remove))
            .route("/users/access", post(access::add))
            .route("/users/access/remove", post(access::remove))
            .route("/cluster", get(cluster::show))
            .route("/cluster/drain", post(cluster::drain))
            .route("/settings", get(settings::of_brokers).post(settings::change_brokers))
            .route("/settings/{broker}", get(settings::of_broker).post(settings::change_broker))
            .route("/api", get(api::show))
            .route("/api/openapi.json", get(api::openapi))
            .route("/api/{*rest}", any(management::forward))
            .route("/assets/console.css", get(|| asset("text/css; charset=utf-8", STYLES)))
            .route("/assets/console.js", get(|| asset("text/javascript; charset=utf-8", SCRIPT)))
            .route("/assets/icon.svg", get(|| asset("image/svg+xml", include_str!("web/assets/icon.svg"))))
            .route_layer((Extension(self.history.clone()), Extension(ReadRetryTimeout(PAGE_RETRY_TIMEOUT))));
        pages
            .merge(schema_registry::routes())
            .merge(http_records::routes())
            .fallback(|| async { Failure::Missing("there is no page at this URL".to_owned()) })
            .method_not_allowed_fallback(|| async { Failure::WrongMethod })
            .layer(from_fn_with_state(self.site.clone(), guard))
            .with_state(self.site.clone())
    }
}

/// Serves a static asset. Its URL contains a checksum, so browsers may cache it.
async fn asset(kind: &'static str, text: &'static str) -> impl IntoResponse {
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "max-age=604800")], text)
}

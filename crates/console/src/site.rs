//! The state that all requests share, and the table of all addresses.

use std::sync::{Arc, OnceLock};

use admin::Schemas;
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::middleware::from_fn_with_state;
use axum::response::IntoResponse;
use axum::routing::{any, get, post};
use client::{Client, ClientError};
use tokio::sync::Semaphore;

use crate::bodies::Bodies;
use crate::failure::Failure;
use crate::guard::{guard, host_name, is_local_or_address, is_this_machine};
use crate::history::Histories;
use crate::pages::{
    access, api, cluster, group, groups, login, move_offsets, overview, queue, queues, record, records, send, settings,
    topic, topics, transactions, users,
};
use crate::past::Past;
use crate::registry;
use crate::sessions::{Known, Sessions, secret};
use crate::stream::{self, MAX_STREAMS};

/// The ways by which people may reach the console.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// True if the port is open to other machines.
    pub is_public: bool,
    /// True if people reach the port by HTTPS.
    pub has_tls: bool,
    /// More names by which browsers reach the console, beside `localhost` and addresses.
    pub hosts: Vec<String>,
}

impl Access {
    /// Returns true if nobody between the browser and this host can read along.
    pub(crate) fn is_private(&self, host: &str) -> bool {
        self.has_tls || !self.is_public || is_this_machine(host_name(host))
    }

    /// Returns true for a name that nobody elsewhere can give this machine. Names without a dot belong to the own network.
    pub(crate) fn knows_host(&self, name: &str) -> bool {
        is_local_or_address(name)
            || !name.is_empty() && !name.contains('.')
            || self.hosts.iter().any(|host| host.eq_ignore_ascii_case(name))
    }
}

/// The console of one cluster.
#[derive(Clone)]
pub struct Console(Arc<Site>);

/// The state that all requests share.
pub(crate) struct Site {
    /// The connections of people who are not logged in.
    pub(crate) client: Client,
    pub(crate) access: Access,
    pub(crate) sessions: Sessions,
    /// The token of people who are not logged in.
    pub(crate) token: String,
    pub(crate) histories: Histories,
    /// The last hours, if the console belongs to a broker.
    pub(crate) past: Option<Past>,
    /// The schemas of the cluster.
    pub(crate) schemas: Schemas,
    pub(crate) bodies: Bodies,
    /// The places for answers that follow a topic.
    pub(crate) streams: Arc<Semaphore>,
    /// The last answers of the cluster to people who are not logged in.
    pub(crate) known: Arc<Known>,
    /// True if the cluster answers only those who are logged in. Empty until it has answered.
    wants_login: OnceLock<bool>,
}

impl Site {
    /// Returns true if the cluster answers only those who are logged in.
    pub(crate) async fn wants_login(&self) -> bool {
        if let Some(known) = self.wants_login.get() {
            return *known;
        }
        match self.client.describe_cluster().await {
            Ok(_) => *self.wants_login.get_or_init(|| false),
            Err(ClientError::NoLogin { .. }) => *self.wants_login.get_or_init(|| true),
            // The page says why the cluster doesn't answer.
            Err(_) => false,
        }
    }
}

impl Console {
    /// Creates the console of a cluster. `client` acts for everybody who is not logged in. `past` is what a broker notes of
    /// itself.
    pub fn new(client: Client, access: Access, past: Option<Past>) -> Self {
        Console(Arc::new(Site {
            client,
            access,
            sessions: Sessions::default(),
            token: secret(),
            histories: Histories::default(),
            past,
            schemas: Schemas::default(),
            bodies: Bodies::default(),
            streams: Arc::new(Semaphore::new(MAX_STREAMS)),
            known: Arc::default(),
            wants_login: OnceLock::new(),
        }))
    }

    /// Returns the table of all URLs.
    // Inline, so that the handlers named here are compiled with the caller, which the `release` profile does not optimize.
    // Those that read records leave the loop over the records to a function that is not async, which stays in this crate.
    #[cfg_attr(not(debug_assertions), inline)]
    pub fn router(&self) -> Router {
        let registry = registry::PLACES.iter().fold(Router::new(), |router, place| {
            let (one, more) = (format!("/{place}"), format!("/{place}/{{*rest}}"));
            router.route(&one, any(registry::answer)).route(&more, any(registry::answer))
        });
        let pages = registry
            .route("/", get(overview::show))
            .route("/login", get(login::form).post(login::log_in))
            .route("/logout", post(login::log_out))
            .route("/topics", get(topics::show).post(topics::create))
            .route("/topics/{topic}", get(records::show))
            .route("/topics/{topic}/records", get(stream::read))
            .route("/topics/{topic}/download", get(records::download))
            .route("/topics/new", get(topics::form))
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
            .route("/queues", get(queues::show).post(queues::create))
            .route("/queues/new", get(queues::form))
            .route("/queues/{queue}", get(queue::show))
            .route("/queues/{queue}/redrive", post(queue::send_back))
            .route("/queues/{queue}/drop", get(queue::drop_form).post(queue::drop_all))
            .route("/queues/{queue}/delete", get(queue::delete_form).post(queue::delete))
            .route("/transactions", get(transactions::show))
            .route("/transactions/abort", post(transactions::abort))
            .route("/users", get(users::show).post(users::add))
            .route("/users/new", get(users::form))
            .route("/users/{user}/remove", get(users::removal_form).post(users::remove))
            .route("/users/access", post(access::add))
            .route("/users/access/remove", post(access::remove))
            .route("/cluster", get(cluster::show))
            .route("/cluster/drain", post(cluster::drain))
            .route("/settings", get(settings::of_brokers).post(settings::change_brokers))
            .route("/settings/{broker}", get(settings::of_broker).post(settings::change_broker))
            .route("/api", get(api::show))
            .route("/api/openapi.json", get(api::openapi))
            .route("/assets/console.css", get(|| asset("text/css; charset=utf-8", include_str!("assets/console.css"))))
            .route(
                "/assets/console.js",
                get(|| asset("text/javascript; charset=utf-8", include_str!("assets/console.js"))),
            )
            .route("/assets/icon.svg", get(|| asset("image/svg+xml", include_str!("assets/icon.svg"))));
        self.with_write_routes(pages)
    }

    /// Adds the URLs that write records, and the layers that all requests pass through.
    fn with_write_routes(&self, pages: Router<Arc<Site>>) -> Router {
        pages
            .route("/topics/{topic}", post(stream::write_v2))
            .route("/topics/{topic}/records", post(stream::write))
            .route("/v3/clusters/{cluster}/topics/{topic}/records", post(stream::write_v3))
            .route("/kafka/v3/clusters/{cluster}/topics/{topic}/records", post(stream::write_v3))
            .fallback(|| async { Failure::Missing("there is no page with this address".to_owned()) })
            .layer(DefaultBodyLimit::disable()) // `Change` has a limit of its own
            .layer(from_fn_with_state(self.0.clone(), guard))
            .with_state(self.0.clone())
    }
}

/// Returns a file of the pages. Its address has the version, so browsers may keep it.
async fn asset(kind: &'static str, text: &'static str) -> impl IntoResponse {
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "max-age=604800")], text)
}

//! Answers the GET requests for queues, exchanges, bindings, connections and consumers.
//!
//! It collects the reports that a request needs, and then builds the JSON on another thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use amqp_routing::{BUILT_IN_EXCHANGES, Binding, Destination, Name, Pattern, QueueDefinition, Topology};
use push_queue::QueueId;
use security::Operation;
use serde_json::{Value, json};

use crate::management::bindings::{Ends, properties_key};
use crate::management::cluster::Cluster;
use crate::management::request::{Error, Query, Response, Target, exchange_name, existing_name};
use crate::management::{objects, policies, status, vhosts};
use crate::reports::{ConnectionReport, QueueReport, ReportRequest, SessionReport};

/// The default and the maximum size of a page, as in RabbitMQ.
const PAGE_SIZE: usize = 100;
const MAX_PAGE_SIZE: usize = 500;

/// RabbitMQ would remove the password of a user that is exported without a hash, and its permissions can't express every ACL.
const OMITTED: &str = "users and permissions, which `tidelog export` prints";

/// The data for one response.
struct View {
    cluster: Cluster,
    topology: Arc<Topology>,
    queues: BTreeMap<QueueId, QueueReport>,
    connections: Vec<ConnectionReport>,
    sessions: Vec<SessionReport>,
}

pub(crate) async fn answer(cluster: Cluster, target: Target) -> Result<Response, Error> {
    let amqp = cluster.amqp.clone();
    let topology = cluster.queues.topology();
    let mut view = View { cluster, topology, queues: BTreeMap::new(), connections: Vec::new(), sessions: Vec::new() };
    match target.path()[..] {
        ["queues", vhost, queue] => view.ask_for_queues(Some(view.queue(vhost, queue)?.id)).await,
        ["queues"] if let Some(topic) = &target.query.topic => {
            let Some(queue) = view.queue_of_topic(topic) else { return Ok(Response::ok(&json!([]))) };
            view.ask_for_queues(Some(queue.id)).await;
        }
        ["queues"] => view.ask_for_queues(None).await,
        ["queues", vhost] => {
            if target.query.use_regex {
                vhosts::check_access(&view.cluster, vhost)?; // an autoscaler would take an empty list for zero
            }
            view.ask_for_queues(None).await;
        }
        ["overview"] => {
            view.ask_for_queues(None).await;
            view.ask_for_connections().await?;
        }
        ["connections" | "consumers", ..] => {
            view.cluster.require(Operation::Describe)?;
            view.ask_for_connections().await?;
        }
        _ => {}
    }
    let render = move || view.render(&target).map_or_else(Response::from, |body| Response::ok(&body));
    Ok(amqp.env.blocking(render).await)
}

impl View {
    /// Collects the figures of queues. A queue without a report is down.
    async fn ask_for_queues(&mut self, only: Option<QueueId>) {
        let reports = self.cluster.ask_all(ReportRequest::Queues(only)).await.into_iter().flatten();
        self.queues.extend(reports.flat_map(|report| report.queues).map(|queue| (queue.id, queue)));
    }

    async fn ask_for_connections(&mut self) -> Result<(), Error> {
        for report in self.cluster.ask_all(ReportRequest::Connections).await {
            let report = report.map_err(Error::Unavailable)?;
            self.connections.extend(report.connections);
            self.sessions.extend(report.sessions);
        }
        Ok(())
    }

    fn render(&self, target: &Target) -> Result<Value, Error> {
        let (path, query) = (target.path(), &target.query);
        let vhost = path.get(1).copied();
        match path[..] {
            ["overview"] => self.overview(),
            ["definitions"] | ["definitions", _] => Ok(self.definitions(vhost)),
            ["queues"] if let Some(topic) = &query.topic => {
                self.queue_of_topic(topic).into_iter().map(|it| self.live_queue(it, false)).collect()
            }
            // An autoscaler adds up the queues that match its pattern, and would take a missing figure for zero.
            ["queues"] | ["queues", _] => {
                list(query, self.queues(vhost), |it| &it.name.name, |it| self.live_queue(it, query.use_regex))
            }
            ["queues", vhost, queue] => self.live_queue(self.queue(vhost, queue)?, true),
            ["queues", vhost, queue, "bindings"] => {
                let destination = Destination::Queue(self.queue(vhost, queue)?.id);
                let bindings = self.bindings(Some(vhost)).into_iter().filter(|it| it.destination == destination);
                Ok(bindings.map(|it| self.binding(it)).collect())
            }
            ["exchanges"] | ["exchanges", _] => {
                list(query, self.exchanges(vhost), |it| &it.name, |it| self.exchange(it))
            }
            ["exchanges", vhost, exchange] => self.exchange(&exchange_name(vhost, exchange)?),
            ["exchanges", vhost, exchange, "bindings", end @ ("source" | "destination")] => {
                let name = exchange_name(vhost, exchange)?;
                let destination = Destination::Exchange(name.clone());
                let has_end =
                    |it: &&Binding| if end == "source" { it.source == name } else { it.destination == destination };
                Ok(self.bindings(Some(vhost)).into_iter().filter(has_end).map(|it| self.binding(it)).collect())
            }
            ["bindings"] | ["bindings", _] => {
                list(query, self.bindings(vhost), |it| &it.source.name, |it| Ok(self.binding(it)))
            }
            ["bindings", vhost, "e", source, kind, destination] => {
                let ends = Ends::new(vhost, source, kind, destination)?;
                Ok(ends.bindings(&self.cluster, &self.topology).into_iter().map(|it| self.binding(it)).collect())
            }
            ["bindings", vhost, "e", source, kind, destination, key] => Ok(
                self.binding(Ends::new(vhost, source, kind, destination)?.find(&self.cluster, &self.topology, key)?)
            ),
            ["connections"] => {
                list(query, self.connections.iter().collect(), |it| &it.name, |it| Ok(objects::connection(it)))
            }
            ["connections", "username", user] => {
                Ok(self.connections.iter().filter(|it| it.client.user == user).map(objects::connection).collect())
            }
            ["connections", name] => {
                let connection = self.connections.iter().find(|it| it.name == name).map(objects::connection);
                connection.ok_or_else(|| Error::NotFound(format!("no connection '{name}'")))
            }
            ["consumers"] | ["consumers", _] => {
                let consumers = self.consumers(vhost);
                list(query, consumers.iter().collect(), |(queue, _)| &queue.name, |(_, object)| Ok(object.clone()))
            }
            // Tidelog never has any of these.
            [
                "extensions" | "feature-flags" | "global-parameters" | "operator-policies" | "parameters"
                | "topic-permissions" | "user-limits" | "vhost-limits",
            ]
            | ["operator-policies" | "parameters" | "user-limits" | "vhost-limits", _] => Ok(json!([])),
            _ => Err(Error::unsupported()),
        }
    }

    fn consumers(&self, vhost: Option<&str>) -> Vec<(Name, Value)> {
        let sessions = self.sessions.iter().map(|session| (session.queue.clone(), objects::session(session)));
        let mut all: Vec<_> = sessions.collect();
        let mut of_amqp: Vec<_> =
            self.connections.iter().flat_map(|it| it.consumers.iter().map(move |consumer| (it, consumer))).collect();
        of_amqp.sort_by_key(|(_, consumer)| consumer.started_ms);
        let mut consumed = BTreeSet::new();
        for (connection, consumer) in of_amqp {
            let queue = Name { vhost: connection.client.vhost.clone(), name: consumer.queue.clone() };
            let has_single = self.topology.queue(&queue).is_some_and(|it| it.options.has_single_active_consumer);
            let is_active = !has_single || consumed.insert(queue.clone());
            all.push((queue, objects::consumer(connection, consumer, is_active)));
        }
        all.retain(|(queue, _)| self.is_listed(queue, vhost));
        all
    }

    fn is_listed(&self, name: &Name, vhost: Option<&str>) -> bool {
        vhost.is_none_or(|vhost| *vhost == *name.vhost) && self.cluster.queues.may_see(name)
    }

    fn queues(&self, vhost: Option<&str>) -> Vec<&QueueDefinition> {
        let mut queues: Vec<&QueueDefinition> = self.topology.queues().map(Arc::as_ref).collect();
        queues.retain(|queue| self.is_listed(&queue.name, vhost));
        queues.sort_by_key(|queue| &queue.name);
        queues
    }

    fn queue(&self, vhost: &str, queue: &str) -> Result<&QueueDefinition, Error> {
        let name = existing_name(vhost, queue)?;
        self.check_visible("queue", &name)?;
        self.topology.queue(&name).map(Arc::as_ref).ok_or_else(|| Error::NotFound(format!("no queue {name}")))
    }

    fn queue_of_topic(&self, topic: &str) -> Option<&QueueDefinition> {
        let queue: &QueueDefinition = self.topology.queue_of_topic(self.cluster.amqp.image().topic(topic)?.id)?;
        self.is_listed(&queue.name, None).then_some(queue)
    }

    fn check_visible(&self, kind: &str, name: &Name) -> Result<(), Error> {
        let reason = || format!("{kind} {name} needs an ACL for Describe on the topic {}", name.topic_name());
        if self.cluster.queues.authorize_to_see(name) { Ok(()) } else { Err(Error::Forbidden(reason())) }
    }

    fn live_queue(&self, queue: &QueueDefinition, needs_figures: bool) -> Result<Value, Error> {
        let report = if needs_figures { Some(self.report(queue)?) } else { self.queues.get(&queue.id) };
        let image = self.cluster.amqp.image();
        let topic = queue.partition().and_then(|partition| Some(image.topic_by_id(partition.topic)?.name.to_string()));
        let mut object =
            objects::with_policy(objects::live_queue(queue, topic, report), self.topology.policy_of_queue(queue));
        let visible = self.topology.dead_letter_queues(queue).into_iter().filter(|name| self.is_listed(name, None));
        object["dead_letter_queues"] = visible.map(|name| &*name.name).collect();
        let queue = self.topology.with_policy(queue);
        if let Some(named) = queue.dead_letter_queue() {
            object["named_dead_letter_queue"] = (*named.name).into(); // it may be missing, or a queue for Kafka clients
        }
        if let Some(problem) = self.cluster.queues.dead_letter_problem(&queue) {
            let outcome = if problem.drops_letters() { "new dead letters are dropped" } else { "dead letters wait" };
            object["dead_letter_problem"] = format!("{outcome}: {problem}").into();
        }
        Ok(object)
    }

    fn report(&self, queue: &QueueDefinition) -> Result<&QueueReport, Error> {
        let reason = || format!("queue {} has no leader at this time; see `tidelog cluster status`", queue.name);
        self.queues.get(&queue.id).ok_or_else(|| Error::Unavailable(reason()))
    }

    fn exchanges(&self, vhost: Option<&str>) -> Vec<Name> {
        let vhosts = vhost.map_or_else(|| vhosts::names(&self.cluster), |vhost| [vhost.into()].into());
        let built_in = vhosts.iter().flat_map(|vhost| {
            BUILT_IN_EXCHANGES.iter().map(|(it, _)| Name { vhost: vhost.clone(), name: (*it).into() })
        });
        let mut names: Vec<Name> = built_in.chain(self.topology.exchanges().map(|(name, _)| name.clone())).collect();
        names.retain(|name| self.is_listed(name, vhost));
        names.sort();
        names
    }

    fn exchange(&self, name: &Name) -> Result<Value, Error> {
        self.check_visible("exchange", name)?;
        let exchange = self.topology.exchange(name).ok_or_else(|| Error::NotFound(format!("no exchange {name}")))?;
        Ok(objects::with_policy(objects::exchange(name, exchange), self.topology.policy_of_exchange(name, exchange)))
    }

    fn binding(&self, binding: &Binding) -> Value {
        let mut object = objects::binding(binding, &self.topology);
        object["properties_key"] = properties_key(&binding.key, &binding.arguments).into();
        object
    }

    fn bindings(&self, vhost: Option<&str>) -> Vec<&Binding> {
        let is_visible =
            |it: &Binding| self.topology.destination_of(it).is_some_and(|to| self.cluster.queues.may_see(to));
        self.topology.bindings().filter(|it| self.is_listed(&it.source, vhost) && is_visible(it)).collect()
    }

    fn overview(&self) -> Result<Value, Error> {
        let queues: Vec<&QueueReport> = self.queues(None).iter().map(|it| self.report(it)).collect::<Result<_, _>>()?;
        let sum = |figure: fn(&QueueReport) -> u64| queues.iter().map(|queue| figure(queue)).sum::<u64>();
        let (ready, held) = (sum(|it| it.stats.ready), sum(|it| it.stats.held));
        let counts_all = self.cluster.may(Operation::Describe);
        let is_counted = |it: &&ConnectionReport| counts_all || self.cluster.user() == Some(&it.client.user);
        Ok(json!({
            "product_name": "Tidelog",
            "product_version": env!("CARGO_PKG_VERSION"),
            "cluster_name": self.cluster.amqp.image().cluster_id(),
            "node": objects::node(self.cluster.amqp.id()),
            "listeners": status::listeners(&self.cluster.amqp),
            "message_stats": objects::message_stats(&queues),
            "queue_totals": { "messages": sum(|it| it.stats.messages()), "messages_ready": ready, "messages_unacknowledged": held },
            "object_totals": {
                "queues": queues.len(),
                "exchanges": self.exchanges(None).len(),
                "consumers": sum(|it| it.stats.consumers),
                "connections": self.connections.iter().filter(is_counted).count(),
            },
        }))
    }

    /// Returns a definitions file, without what ends with its connection or is named by the server.
    fn definitions(&self, vhost: Option<&str>) -> Value {
        let is_exported = |queue: &QueueDefinition| queue.partition().is_some() && !queue.name.name.starts_with("amq.");
        let queues = self.queues(vhost).into_iter().filter(|queue| is_exported(queue));
        let exchanges = self.topology.exchanges().filter(|(name, _)| self.is_listed(name, vhost));
        let bindings = self.bindings(vhost).into_iter().filter(|binding| match binding.destination {
            Destination::Queue(id) => self.topology.queue_by_id(id).is_some_and(|queue| is_exported(queue)),
            Destination::Exchange(_) => true,
        });
        let vhosts = vhosts::names(&self.cluster).into_iter().filter(|name| vhost.is_none_or(|vhost| *vhost == **name));
        json!({
            "vhosts": vhosts.map(|name| vhosts::object(&self.topology, &name)).collect::<Value>(),
            "policies": policies::list(&self.cluster, vhost),
            "users": [],
            "permissions": [],
            "omitted": self.cluster.amqp.broker.access.has_acls().then_some(OMITTED).as_slice(),
            "parameters": [],
            "queues": queues.map(objects::queue).collect::<Value>(),
            "exchanges": exchanges.map(|(name, it)| objects::exchange(name, it)).collect::<Value>(),
            "bindings": bindings.map(|it| objects::binding(it, &self.topology)).collect::<Value>(),
        })
    }
}

/// Returns the items whose names match the query: as an array, or with `page` as one page.
fn list<T>(
    query: &Query,
    mut items: Vec<T>,
    name: impl Fn(&T) -> &str,
    object: impl Fn(&T) -> Result<Value, Error>,
) -> Result<Value, Error> {
    let total = items.len();
    items = matching(query, items, name)?;
    let Some(page) = query.page else { return items.iter().map(object).collect() };
    let size = query.page_size.unwrap_or(PAGE_SIZE);
    if page == 0 || !(1..=MAX_PAGE_SIZE).contains(&size) {
        return Err(Error::Invalid(format!("page must be at least 1, and page_size from 1 to {MAX_PAGE_SIZE}")));
    }
    let shown = items.chunks(size).nth(page - 1).unwrap_or_default();
    Ok(json!({
        "items": shown.iter().map(object).collect::<Result<Value, Error>>()?,
        "item_count": shown.len(),
        "filtered_count": items.len(),
        "total_count": total,
        "page": page,
        "page_size": size,
        "page_count": items.len().div_ceil(size),
    }))
}

/// Selects by a part of the name or by a regular expression. Both ignore case.
fn matching<T>(query: &Query, items: Vec<T>, name: impl Fn(&T) -> &str) -> Result<Vec<T>, Error> {
    if !query.use_regex {
        let part = query.name.to_ascii_lowercase();
        return Ok(items.into_iter().filter(|it| name(it).to_ascii_lowercase().contains(&part)).collect());
    }
    let invalid = |reason: String| Error::Invalid(format!("name is not a regular expression: {reason}"));
    let pattern = Pattern::new(&format!("(?i){}", query.name)).map_err(invalid)?;
    let mut found = Vec::new();
    for item in items {
        if pattern.is_match(name(&item)).ok_or_else(|| invalid("it takes too many steps".to_owned()))? {
            found.push(item);
        }
    }
    Ok(found)
}

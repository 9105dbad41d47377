//! The queues, exchanges, bindings, connections and consumers of AMQP, through the management API. Each is a JSON object
//! with RabbitMQ's keys.

use std::collections::BTreeMap;
use std::net::IpAddr;

use client::{Client, ClientError, ManagementRequest, ManagementResponse, NO_AMQP};
use model::{ErrorCode, HostPort};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

/// A list of the management API, and the columns in which tables show it.
pub struct Listing {
    /// The list's URL after `/api/`.
    pub name: &'static str,
    /// The heading and the JSON pointer of each column.
    pub columns: &'static [(&'static str, &'static str)],
}

#[expect(missing_docs, reason = "each constant is the list with its name")]
impl Listing {
    pub const QUEUES: Listing = Listing {
        name: "queues",
        columns: &[
            ("queue", "/name"),
            ("vhost", "/vhost"),
            ("topic", "/topic"),
            ("consumers", "/consumers"),
            ("ready", "/messages_ready"),
            ("unacknowledged", "/messages_unacknowledged"),
            ("unstored dead letters", "/messages_dlx"),
        ],
    };
    pub const EXCHANGES: Listing = Listing {
        name: "exchanges",
        columns: &[
            ("exchange", "/name"),
            ("vhost", "/vhost"),
            ("type", "/type"),
            ("auto delete", "/auto_delete"),
            ("internal", "/internal"),
            ("arguments", "/arguments"),
        ],
    };
    pub const BINDINGS: Listing = Listing {
        name: "bindings",
        columns: &[
            ("exchange", "/source"),
            ("vhost", "/vhost"),
            ("key", "/routing_key"),
            ("destination", "/destination"),
            ("type", "/destination_type"),
            ("arguments", "/arguments"),
        ],
    };
    pub const CONNECTIONS: Listing = Listing {
        name: "connections",
        columns: &[
            ("connection", "/name"),
            ("vhost", "/vhost"),
            ("user", "/user"),
            ("library", "/client_properties/product"),
            ("name", "/client_properties/connection_name"),
        ],
    };
    pub const CONSUMERS: Listing = Listing {
        name: "consumers",
        columns: &[
            ("queue", "/queue/name"),
            ("vhost", "/queue/vhost"),
            ("tag", "/consumer_tag"),
            ("connection", "/channel_details/connection_name"),
            ("prefetch", "/prefetch_count"),
            ("acknowledges", "/ack_required"),
        ],
    };

    pub const POLICIES: Listing = Listing {
        name: "policies",
        columns: &[
            ("policy", "/name"),
            ("vhost", "/vhost"),
            ("pattern", "/pattern"),
            ("applies to", "/apply-to"),
            ("priority", "/priority"),
            ("settings", "/definition"),
        ],
    };
    pub const VHOSTS: Listing = Listing {
        name: "vhosts",
        columns: &[("vhost", "/name"), ("default queue type", "/default_queue_type"), ("description", "/description")],
    };

    /// Returns the objects of all virtual hosts. A cluster without AMQP has none.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn fetch(&self, client: &Client) -> Result<Vec<Value>, ClientError> {
        match list_objects(client, &[self.name]).await {
            // An earlier version may lack the list.
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(Vec::new()),
            result => result,
        }
    }

    /// Returns the cells of an object's row.
    pub fn row(&self, object: &Value) -> Vec<Value> {
        self.columns.iter().map(|(_, pointer)| object.pointer(pointer).cloned().unwrap_or_default()).collect()
    }
}

/// An AMQP queue, as it was when it was looked up.
#[derive(Clone)]
pub struct AmqpQueue {
    /// The virtual host.
    pub vhost: String,
    /// The name.
    pub name: String,
    /// The declaration and the figures.
    pub details: Value,
    /// The result of [`count_dead_letters`](Self::count_dead_letters), if a list has provided it.
    dead_letters: Option<Option<i64>>,
}

impl AmqpQueue {
    /// Looks up a queue. Returns `None` if it does not exist.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn find(client: &Client, vhost: &str, name: &str) -> Result<Option<Self>, ClientError> {
        let what = format!("describing the queue {name}");
        let details = match call(client, &what, "GET", &["queues", vhost, name], Vec::new()).await {
            Err(err) if err.code() == Some(ErrorCode::UnknownTopicOrPartition) => None,
            details => details?,
        };
        Ok(details.map(AmqpQueue::of))
    }

    /// Looks up the queue whose messages are in a topic.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn of_topic(client: &Client, topic: &str) -> Result<Option<Self>, ClientError> {
        let target = format!("queues?topic={}", utf8_percent_encode(topic, NON_ALPHANUMERIC));
        let list = call_target(client, &format!("finding the queue of {topic}"), "GET", target, Vec::new()).await?;
        // An earlier version lists all queues.
        let found = list.iter().filter_map(Value::as_array).flatten().find(|queue| queue["topic"] == topic);
        Ok(found.cloned().map(AmqpQueue::of))
    }

    /// Declares a durable queue without arguments. Returns `None` if the name is that of another kind of queue.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn declare(client: &Client, vhost: &str, name: &str) -> Result<Option<Self>, ClientError> {
        let what = format!("creating the queue {name}");
        call(client, &what, "PUT", &["queues", vhost, name], br#"{"durable": true}"#.into())
            .await?
            .ok_or_else(no_amqp)?;
        AmqpQueue::find(client, vhost, name).await
    }

    /// Returns the number of ready messages in its dead-letter queues. `None` if it has none, or if one can't be counted.
    pub(crate) async fn count_dead_letters(&self, client: &Client) -> Option<i64> {
        if let Some(listed) = self.dead_letters {
            return listed;
        }
        let mut counts = Vec::new();
        for name in self.dead_letter_queues().collect::<Vec<_>>() {
            counts.push(AmqpQueue::find(client, &self.vhost, name).await.ok()??.ready());
        }
        sum_of(counts)
    }

    /// Returns the queues of one virtual host, or of all.
    pub(crate) async fn list(client: &Client, vhost: Option<&str>) -> Result<Vec<Self>, ClientError> {
        let path: Vec<&str> = std::iter::once("queues").chain(vhost).collect();
        let Some(Value::Array(objects)) = call(client, "listing the queues", "GET", &path, Vec::new()).await? else {
            return Ok(Vec::new());
        };
        let mut queues: Vec<AmqpQueue> = objects.into_iter().map(AmqpQueue::of).collect();
        let ready = |it: &AmqpQueue| Some(((it.vhost.clone(), it.name.clone()), it.ready()?));
        let ready: BTreeMap<(String, String), i64> = queues.iter().filter_map(ready).collect();
        for queue in &mut queues {
            let count = |name: &str| ready.get(&(queue.vhost.clone(), name.to_owned())).copied();
            queue.dead_letters = Some(sum_of(queue.dead_letter_queues().map(count).collect()));
        }
        Ok(queues)
    }

    fn of(details: Value) -> Self {
        let text = |key: &str| details[key].as_str().unwrap_or_default().to_owned();
        AmqpQueue { vhost: text("vhost"), name: text("name"), dead_letters: None, details }
    }

    fn ready(&self) -> Option<i64> {
        self.details["messages_ready"].as_i64()
    }

    /// Returns the queues of the same virtual host to which the dead-letter exchange can route.
    pub fn dead_letter_queues(&self) -> impl Iterator<Item = &str> {
        self.details["dead_letter_queues"].as_array().into_iter().flatten().filter_map(Value::as_str)
    }

    /// Returns the topic with the queue's messages, or `None` if they are in memory.
    pub fn topic(&self) -> Option<&str> {
        self.details["topic"].as_str()
    }

    /// Returns the reason why the queue does not deliver some of its messages, or stores no dead letters.
    pub fn problem(&self) -> Option<String> {
        if let Some(count @ 1..) = self.details["messages_unreadable"].as_u64() {
            return Some(format!("{count} of the ready messages can't be read; see `tidelog cluster status`"));
        }
        let are_waiting = self.details["messages_dlx"].as_u64().is_some_and(|count| count > 0);
        let in_log = are_waiting.then_some("dead letters wait: if this lasts, the log of the queue's leader says why");
        self.details["dead_letter_problem"].as_str().or(in_log).map(str::to_owned)
    }

    /// Returns the bindings to the queue.
    ///
    /// # Errors
    /// Returns the cluster's error.
    pub async fn bindings(&self, client: &Client) -> Result<Vec<Value>, ClientError> {
        let bindings = self.call(client, "describing", "GET", Some("bindings")).await?;
        Ok(bindings.as_array().cloned().unwrap_or_default())
    }

    pub(crate) async fn purge(&self, client: &Client) -> Result<(), ClientError> {
        self.call(client, "purging", "DELETE", Some("contents")).await.map(drop)
    }

    pub(crate) async fn delete(&self, client: &Client) -> Result<(), ClientError> {
        self.call(client, "deleting", "DELETE", None).await.map(drop)
    }

    async fn call(&self, client: &Client, verb: &str, method: &str, part: Option<&str>) -> Result<Value, ClientError> {
        let path: Vec<&str> = ["queues", &self.vhost, &self.name].into_iter().chain(part).collect();
        let what = format!("{verb} the queue {}", self.name);
        call(client, &what, method, &path, Vec::new()).await?.ok_or_else(no_amqp)
    }
}

/// Imports a RabbitMQ definitions file, and returns the numbers of its definitions. With `vhost`,
/// the virtual hosts in the file are ignored.
///
/// # Errors
/// Returns the cluster's error.
pub async fn import_definitions(client: &Client, vhost: Option<&str>, file: Vec<u8>) -> Result<Value, ClientError> {
    let path: Vec<&str> = std::iter::once("definitions").chain(vhost).collect();
    call(client, "importing the definitions", "POST", &path, file).await?.ok_or_else(no_amqp)
}

/// Says in one line what an import has done.
pub fn describe_import(counts: &Value) -> String {
    let number = |key: &str| counts[key].as_u64().unwrap_or_default();
    let count =
        |key: &str, one: &str, many: &str| format!("{} {}", number(key), if number(key) == 1 { one } else { many });
    let always = [("exchanges", "exchange"), ("queues", "queue"), ("bindings", "binding")];
    let others = [("policies", "policy"), ("users", "user")].into_iter().filter(|(key, _)| number(key) > 0);
    let declared: Vec<String> = always.into_iter().chain(others).map(|(key, one)| count(key, one, key)).collect();
    let mut line = format!("declared {}", declared.join(", "));
    if let count @ 1.. = number("skipped_attributes") {
        line += &format!("; the attributes of {count} queues and topics of SQS were neither set nor compared");
    }
    if number("skipped_users") > 0 {
        line += &format!("; skipped {}", count("skipped_users", "user", "users"));
    }
    if number("skipped_queue_types") > 0 {
        let vhosts = count("skipped_queue_types", "virtual host", "virtual hosts");
        line += &format!("; skipped the default queue type of {vhosts}: declare new queues with x-queue-type");
    }
    line
}

/// Returns the URL with which a user connects by AMQP, preferably with TLS. A port on all interfaces gets the first host
/// in `bootstrap`. `None` if AMQP is off.
pub async fn amqp_url(client: &Client, bootstrap: &str, user: &str, password: &str) -> Option<String> {
    let overview =
        call_target(client, "asking for the AMQP port", "GET", "overview?columns=listeners".into(), Vec::new())
            .await
            .ok()??;
    let listener = overview["listeners"].as_array()?.iter().max_by_key(|listener| listener["tls"] == true)?;
    let bound =
        listener["ip_address"].as_str().filter(|host| host.parse().is_ok_and(|ip: IpAddr| !ip.is_unspecified()));
    let of_kafka = || Some(HostPort::parse(bootstrap.split(',').next()?).ok()?.host);
    let address = HostPort {
        host: bound.map(str::to_owned).or_else(of_kafka)?,
        port: listener["port"].as_u64()?.try_into().ok()?,
    };
    let [user, password] =
        [user, password].map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC).to_string().replace("%2D", "-"));
    Some(format!("amqp{}://{user}:{password}@{address}", if listener["tls"] == true { "s" } else { "" }))
}

/// Sends a request to the management API. `what` describes it in an error, as in "deleting the exchange a".
///
/// # Errors
/// Returns the cluster's error.
pub async fn manage(client: &Client, what: &str, method: &str, path: &[&str], body: &Value) -> Result<(), ClientError> {
    let body = if body.is_null() { Vec::new() } else { body.to_string().into() };
    call(client, what, method, path, body).await?.map(drop).ok_or_else(no_amqp)
}

/// Returns a list of the management API. It is empty in a cluster without AMQP.
///
/// # Errors
/// Returns the cluster's error.
pub async fn list_objects(client: &Client, path: &[&str]) -> Result<Vec<Value>, ClientError> {
    let list = call(client, &format!("listing the {}", path.join(" ")), "GET", path, Vec::new()).await?;
    Ok(if let Some(Value::Array(objects)) = list { objects } else { Vec::new() })
}

/// Deletes an object of the management API. `what` names it in errors, as in "policy a".
///
/// # Errors
/// Returns the cluster's error.
pub async fn delete_object(client: &Client, what: &str, path: &[&str]) -> Result<(), ClientError> {
    manage(client, &format!("deleting the {what}"), "DELETE", path, &Value::Null).await
}

/// Parses `KEY=VALUE` for a policy. Only the name of an exchange and a routing key stay text if they look like numbers.
///
/// # Errors
/// Fails if there is no `=`.
pub fn parse_policy_setting(setting: &str) -> Result<(String, Value), &'static str> {
    let (key, value) = setting.split_once('=').ok_or("it must be KEY=VALUE")?;
    let number = value.parse::<i64>().ok().filter(|_| !key.ends_with("-exchange") && !key.ends_with("-key"));
    Ok((key.to_owned(), number.map_or_else(|| value.into(), Value::from)))
}

/// Returns the sum of one or more counts, if all are known.
fn sum_of(counts: Vec<Option<i64>>) -> Option<i64> {
    counts.into_iter().reduce(|sum, count| Some(sum? + count?))?
}

fn no_amqp() -> ClientError {
    ClientError::Invalid(NO_AMQP.to_owned())
}

/// Returns the JSON of a response, or `None` if the broker has no management API.
async fn call(
    client: &Client,
    what: &str,
    method: &str,
    path: &[&str],
    body: Vec<u8>,
) -> Result<Option<Value>, ClientError> {
    let segments: Vec<String> = path.iter().map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC).to_string()).collect();
    call_target(client, what, method, segments.join("/"), body).await
}

async fn call_target(
    client: &Client,
    what: &str,
    method: &str,
    target: String,
    body: Vec<u8>,
) -> Result<Option<Value>, ClientError> {
    let request = ManagementRequest { method: method.to_owned(), target, body: body.into() };
    let Some(ManagementResponse { status, body }) = client.management(request).await? else { return Ok(None) };
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    let code = match status {
        ..300 => return Ok(Some(body)),
        403 => ErrorCode::TopicAuthorizationFailed,
        404 => ErrorCode::UnknownTopicOrPartition,
        503 => ErrorCode::LeaderNotAvailable,
        _ => ErrorCode::InvalidRequest,
    };
    Err(ClientError::Rejected { what: what.to_owned(), code, message: body["reason"].as_str().map(str::to_owned) })
}

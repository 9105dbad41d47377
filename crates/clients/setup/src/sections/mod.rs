//! Each module has three functions for its section: `read` for an entry of the file, `plan`, and `export`.
//!
//! | module | job |
//! |---|---|
//! | `schemas` | subjects and their versions |
//! | `topics`, `records` | topics; their first records |
//! | `queues` | the queues of all protocols |
//! | `exchanges`, `bindings` | the routing of AMQP |
//! | `fallbacks` | no section: the routes of dead letters and unroutable messages, which are not pruned |
//! | `users`, `acls` | who may do what |

pub(crate) mod acls;
pub(crate) mod bindings;
pub(crate) mod exchanges;
pub(crate) mod fallbacks;
pub(crate) mod queues;
mod records;
pub(crate) mod schemas;
pub(crate) mod topics;
pub(crate) mod users;

use std::collections::BTreeMap;

use amqp_routing::Name;
use serde_json::Value;

use crate::yaml::{Fields, Node};
use crate::{Result, SetupError};

/// Queues or exchanges, as the management API shows them.
pub(crate) type Objects = BTreeMap<Name, Value>;

/// Reads the name of a queue or an exchange.
fn read_name(fields: &Fields<'_>) -> Result<Name> {
    Ok(Name { vhost: fields.text("vhost")?.unwrap_or("/").into(), name: fields.required("name")?.into() })
}

/// Returns the name of an object of the management API.
fn name_of(object: &Value) -> Name {
    let text = |key: &str| object[key].as_str().unwrap_or_default().into();
    Name { vhost: text("vhost"), name: text("name") }
}

/// Returns a name for the plan, with its virtual host unless that is `/`.
pub(crate) fn shown(name: &Name) -> String {
    if &*name.vhost == "/" { name.name.to_string() } else { format!("{} in {}", name.name, name.vhost) }
}

/// Returns a field of an object for the file, where its default value is omitted.
fn unless_default(object: &Value, key: &str, default: impl Into<Value>) -> Node {
    if object[key] == default.into() { Node::default() } else { object[key].clone().into() }
}

/// Fails if a queue or an exchange exists with another definition, which AMQP has no way to change.
fn check_same(line: usize, what: &str, wanted: &Value, existing: &Value) -> Result<()> {
    let differing = wanted.as_object().into_iter().flatten().find(|(key, value)| existing[key] != **value);
    let Some((key, _)) = differing else { return Ok(()) };
    let (field, value) = (key.replace('_', "-"), &existing[key]);
    Err(SetupError::at(line, format!("the {what} exists with `{field}: {value}`; write that here, or delete it first")))
}

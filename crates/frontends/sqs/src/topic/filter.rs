//! The filter policies of subscriptions. A policy with an unknown operator is rejected, never ignored.
//!
//! A name with dots stands for nested objects, in a policy and in a message. Both are brought into the nested form.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::{Map, Value};

/// The depth from which dots are a part of a name. It bounds the recursion.
const MAX_DEPTH: usize = 32;

type Parsed<T> = Result<T, &'static str>;

/// A condition on a JSON object.
pub(super) enum Filter {
    All(Vec<Filter>),
    Any(Vec<Filter>),
    /// The object in a member, or one of the objects in its array, meets the filter.
    Nested(String, Box<Filter>),
    /// The member, or an item of its array, meets one of the conditions.
    Member(String, Vec<Condition>),
}

/// A condition on a value.
pub(super) enum Condition {
    Equals(Value),
    EqualsIgnoreCase(String),
    /// The literal parts of a text, with anything between them. A prefix is followed by an empty part.
    Wildcard(Vec<String>),
    /// Each bound, with the allowed results of comparing a number to it.
    Numeric(Vec<(f64, &'static [Ordering])>),
    Cidr(IpNet),
    Exists(bool),
    AnythingBut(Vec<Condition>),
}

impl Filter {
    pub(super) fn parse(policy: &Value, may_nest: bool) -> Parsed<Self> {
        Filter::of_members(members_of(policy)?, may_nest, 0)
    }

    fn of_members(members: Vec<(&str, &Value)>, may_nest: bool, depth: usize) -> Parsed<Self> {
        let mut filters = Vec::new();
        let mut nested: BTreeMap<&str, Vec<(&str, &Value)>> = BTreeMap::new();
        for (name, rule) in members {
            match (split(name, depth), rule) {
                (Some((outer, rest)), _) => nested.entry(outer).or_default().push((rest, rule)),
                (_, Value::Object(_)) if may_nest => nested.entry(name).or_default().extend(members_of(rule)?),
                (_, Value::Object(_)) => {
                    return Err("Filter policy scope MessageAttributes does not support nested filter policy");
                }
                (_, Value::Array(items)) if items.is_empty() => return Err("Empty arrays are not allowed"),
                (_, Value::Array(items)) if name == "$or" => {
                    let parse = |item| Filter::of_members(members_of(item)?, may_nest, depth);
                    filters.push(Filter::Any(items.iter().map(parse).collect::<Parsed<_>>()?));
                }
                (_, Value::Array(items)) => {
                    filters
                        .push(Filter::Member(name.into(), items.iter().map(Condition::parse).collect::<Parsed<_>>()?));
                }
                _ => return Err("Each member must be an object or an array"),
            }
        }
        for (name, members) in nested {
            filters.push(Filter::Nested(name.into(), Filter::of_members(members, may_nest, depth + 1)?.into()));
        }
        Ok(Filter::All(filters))
    }

    /// Returns true if a subscription gets the message with this body, or with these attributes, in the [`nested_form`].
    pub(super) fn accepts(&self, message: &Value) -> bool {
        message.is_object() && self.matches(message)
    }

    fn matches(&self, object: &Value) -> bool {
        let has = |name, test: &dyn Fn(&Value) -> bool| object.get(name).is_some_and(|member| any_item(member, test));
        match self {
            Filter::All(filters) => filters.iter().all(|filter| filter.matches(object)),
            Filter::Any(filters) => filters.iter().any(|filter| filter.matches(object)),
            Filter::Nested(name, filter) if has(name, &Value::is_object) => {
                has(name, &|inner| inner.is_object() && filter.matches(inner))
            }
            Filter::Nested(_, filter) => filter.matches(&Value::Null),
            Filter::Member(name, conditions) => conditions.iter().any(|condition| match condition {
                Condition::Exists(false) => !has(name, &|item| !item.is_object()),
                _ => has(name, &|item| !item.is_object() && condition.matches(item)),
            }),
        }
    }
}

fn members_of(policy: &Value) -> Parsed<Vec<(&str, &Value)>> {
    let members = policy.as_object().ok_or("A policy must be a JSON object")?;
    Ok(members.iter().map(|(name, rule)| (name.as_str(), rule)).collect())
}

fn split(name: &str, depth: usize) -> Option<(&str, &str)> {
    name.split_once('.').filter(|_| depth < MAX_DEPTH)
}

/// Returns a message's body or attributes with nested objects instead of names with dots.
pub(super) fn nested_form(value: Value, depth: usize) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(|item| nested_form(item, depth)).collect(),
        Value::Object(members) => {
            let mut nested = Map::new();
            members.into_iter().for_each(|(name, value)| add_member(&mut nested, &name, value, depth));
            Value::Object(nested)
        }
        leaf => leaf,
    }
}

/// Adds a member to an object in the nested form. Objects with the same name are merged, and other values become an array.
fn add_member(object: &mut Map<String, Value>, name: &str, value: Value, depth: usize) {
    let (name, value) = match split(name, depth) {
        Some((outer, rest)) => (outer, Value::Object(Map::from_iter([(rest.to_owned(), value)]))),
        None => (name, value),
    };
    match (object.get_mut(name), value) {
        (None, value) => drop(object.insert(name.to_owned(), nested_form(value, depth + 1))),
        (Some(Value::Object(inner)), Value::Object(members)) => {
            members.into_iter().for_each(|(name, value)| add_member(inner, &name, value, depth + 1));
        }
        (Some(Value::Array(items)), value) => items.push(nested_form(value, depth + 1)),
        (Some(other), value) => *other = Value::Array(vec![other.take(), nested_form(value, depth + 1)]),
    }
}

fn any_item(value: &Value, test: &dyn Fn(&Value) -> bool) -> bool {
    value.as_array().map_or_else(|| test(value), |items| items.iter().any(|item| any_item(item, test)))
}

impl Condition {
    fn parse(rule: &Value) -> Parsed<Self> {
        let (operator, operand) = match rule {
            Value::Array(_) => return Err("Match value must be String, number, true, false, or null"),
            Value::Object(members) => {
                members.iter().next().filter(|_| members.len() == 1).ok_or("A match expression has one key")?
            }
            _ => return Ok(Condition::Equals(rule.clone())),
        };
        let text = operand.as_str().ok_or("prefix, suffix, wildcard, equals-ignore-case and cidr need a string");
        Ok(match operator.as_str() {
            "prefix" => Condition::Wildcard(vec![text?.to_owned(), String::new()]),
            "suffix" => Condition::Wildcard(vec![String::new(), text?.to_owned()]),
            "wildcard" if text?.contains('\\') => return Err("Tidelog has no escapes in a wildcard"),
            "wildcard" => Condition::Wildcard(text?.split('*').map(str::to_owned).collect()),
            "equals-ignore-case" => Condition::EqualsIgnoreCase(text?.to_lowercase()),
            "cidr" => Condition::Cidr(text?.parse().map_err(|_| "Malformed CIDR")?),
            "exists" => {
                Condition::Exists(operand.as_bool().ok_or("exists match pattern must be either true or false")?)
            }
            "numeric" => Condition::Numeric(
                bounds(operand).ok_or("numeric needs an operator and a number, or a lower and then a higher bound")?,
            ),
            "anything-but" => {
                let excluded = operand.as_array().map_or(std::slice::from_ref(operand), Vec::as_slice);
                Condition::AnythingBut(excluded.iter().map(Condition::parse).collect::<Parsed<_>>()?)
            }
            _ => return Err("Unrecognized match type"),
        })
    }

    fn matches(&self, value: &Value) -> bool {
        let text = value.as_str();
        match self {
            Condition::Equals(Value::Number(expected)) => value.as_f64() == expected.as_f64(),
            Condition::Equals(expected) => value == expected,
            Condition::EqualsIgnoreCase(expected) => text.is_some_and(|text| text.to_lowercase() == *expected),
            Condition::Wildcard(parts) => text.is_some_and(|text| has_parts(text, parts)),
            Condition::Numeric(bounds) => bounds.iter().all(|(bound, allowed)| {
                value
                    .as_f64()
                    .and_then(|number| number.partial_cmp(bound))
                    .is_some_and(|order| allowed.contains(&order))
            }),
            Condition::Cidr(network) => {
                text.and_then(|text| text.parse().ok()).is_some_and(|ip: IpAddr| network.contains(&ip))
            }
            Condition::Exists(exists) => *exists && !value.is_null() && text != Some(""),
            Condition::AnythingBut(excluded) => !excluded.iter().any(|condition| condition.matches(value)),
        }
    }
}

fn bounds(operand: &Value) -> Option<Vec<(f64, &'static [Ordering])>> {
    use Ordering::{Equal, Greater, Less};
    let pairs = operand.as_array().filter(|items| matches!(items.len(), 2 | 4))?.chunks(2);
    let bounds = pairs.map(|pair| {
        let allowed: &[Ordering] = match pair[0].as_str()? {
            "<" => &[Less],
            "<=" => &[Less, Equal],
            "=" => &[Equal],
            ">=" => &[Equal, Greater],
            ">" => &[Greater],
            _ => return None,
        };
        Some((pair[1].as_f64()?, allowed))
    });
    let bounds: Vec<_> = bounds.collect::<Option<_>>()?;
    match bounds[..] {
        [(low, from), (high, to)] if low >= high || !from.contains(&Greater) || !to.contains(&Less) => None,
        _ => Some(bounds),
    }
}

fn has_parts(text: &str, parts: &[String]) -> bool {
    let [first, middle @ .., last] = parts else { return parts == [text] };
    let inner = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    inner.and_then(|inner| middle.iter().try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

//! The filter policies of subscriptions. A policy with an unknown operator is rejected, never ignored.

use std::cmp::Ordering;
use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::Value;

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
        let members = policy.as_object().ok_or("A policy must be a JSON object")?;
        let filters = members.iter().map(|(name, rule)| match rule {
            Value::Array(items) if items.is_empty() => Err("Empty arrays are not allowed"),
            Value::Array(items) if name == "$or" => {
                items.iter().map(|it| Filter::parse(it, may_nest)).collect::<Parsed<_>>().map(Filter::Any)
            }
            Value::Array(items) => {
                Ok(Filter::Member(name.clone(), items.iter().map(Condition::parse).collect::<Parsed<_>>()?))
            }
            Value::Object(_) if may_nest => Ok(Filter::Nested(name.clone(), Filter::parse(rule, may_nest)?.into())),
            Value::Object(_) => Err("Filter policy scope MessageAttributes does not support nested filter policy"),
            _ => Err("Each member must be an object or an array"),
        });
        filters.collect::<Parsed<_>>().map(Filter::All)
    }

    /// Returns true if a subscription gets the message with this body, or with these attributes.
    pub(super) fn accepts(&self, message: &Value) -> bool {
        message.is_object() && self.matches(message, "")
    }

    /// `prefix` has the names of the enclosing filters for which the object has no member. A name with dots may have them.
    fn matches(&self, object: &Value, prefix: &str) -> bool {
        match self {
            Filter::All(filters) => filters.iter().all(|filter| filter.matches(object, prefix)),
            Filter::Any(filters) => filters.iter().any(|filter| filter.matches(object, prefix)),
            Filter::Nested(name, filter) => {
                let name = &[prefix, name].concat();
                if any_member(object, name, &|_| true) {
                    any_member(object, name, &|inner| filter.matches(inner, ""))
                } else {
                    filter.matches(object, &format!("{name}."))
                }
            }
            Filter::Member(name, conditions) => {
                let name = &[prefix, name].concat();
                let has_leaf =
                    |test: &dyn Fn(&Value) -> bool| any_member(object, name, &|item| !item.is_object() && test(item));
                conditions.iter().any(|condition| match condition {
                    Condition::Exists(false) => !has_leaf(&|_| true),
                    _ => has_leaf(&|leaf| condition.matches(leaf)),
                })
            }
        }
    }
}

/// Tests the items of an object's member. A dot in its name may also lead into a nested object.
fn any_member(object: &Value, name: &str, test: &dyn Fn(&Value) -> bool) -> bool {
    let has = |key: &str, test: &dyn Fn(&Value) -> bool| object.get(key).is_some_and(|member| any_item(member, test));
    let mut splits = name.match_indices('.').map(|(dot, _)| (&name[..dot], &name[dot + 1..]));
    has(name, test) || splits.any(|(outer, rest)| has(outer, &|inner| any_member(inner, rest, test)))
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

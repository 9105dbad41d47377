//! An index of ACLs by resource name. Every request does lookups, so they don't allocate.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use super::{ANY, Operation, Pattern, Permission};

/// An ACL without its resource.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Grant {
    pub(super) permission: Permission,
    pub(super) operation: Operation,
    pub(super) principal: String,
    pub(super) host: String,
}

pub(super) type Grants = Arc<BTreeSet<Grant>>;

/// The ACLs for one resource type.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Names {
    literal: BTreeMap<Arc<str>, Grants>,
    prefixed: BTreeMap<Arc<str>, Grants>,
}

impl Names {
    pub(super) fn by_pattern(&self, pattern: Pattern) -> &BTreeMap<Arc<str>, Grants> {
        match pattern {
            Pattern::Literal => &self.literal,
            Pattern::Prefixed => &self.prefixed,
        }
    }

    pub(super) fn by_pattern_mut(&mut self, pattern: Pattern) -> &mut BTreeMap<Arc<str>, Grants> {
        match pattern {
            Pattern::Literal => &mut self.literal,
            Pattern::Prefixed => &mut self.prefixed,
        }
    }

    /// Returns the ACLs that apply to a resource: literal, wildcard and prefixed matches.
    pub(super) fn for_resource(&self, name: &str) -> impl Iterator<Item = &Grants> {
        let any = self.literal.get(ANY).filter(|_| name != ANY);
        self.literal.get(name).into_iter().chain(any).chain(self.for_prefixes_of(name))
    }

    /// Returns the prefixed ACLs that match this name, longest prefix first.
    ///
    /// Each step finds the greatest stored prefix that sorts no later than `left`. If it isn't a prefix of the name,
    /// the search continues from the common prefix of the two, since no longer prefix can match. So there are at most
    /// as many steps as the name has characters.
    pub(super) fn for_prefixes_of(&self, name: &str) -> impl Iterator<Item = &Grants> {
        let (mut left, mut is_left_included) = (name, true);
        std::iter::from_fn(move || {
            loop {
                let end = if is_left_included { Included(left) } else { Excluded(left) };
                let (prefix, grants) = self.prefixed.range::<str, _>((Unbounded, end)).next_back()?;
                let common = common_bytes(prefix, name);
                (left, is_left_included) = (&name[..common], common < prefix.len());
                // The name begins with the whole prefix. The next search looks for shorter ones.
                if !is_left_included {
                    return Some(grants);
                }
            }
        })
    }
}

/// Returns the length of the common prefix, in bytes.
fn common_bytes(one: &str, other: &str) -> usize {
    let same = one.chars().zip(other.chars()).take_while(|(one, other)| one == other);
    same.map(|(letter, _)| letter.len_utf8()).sum()
}

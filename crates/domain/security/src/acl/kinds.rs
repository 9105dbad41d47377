//! Resource types, pattern types, operations and permission types, with Kafka's codes and names. The cluster image
//! stores the codes.

use serde::{Deserialize, Serialize};

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident { $($name:ident = $code:literal $text:literal,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        #[serde(into = "i8", try_from = "i8")]
        #[allow(missing_docs, reason = "the names are Kafka's own")]
        pub enum $kind { $($name,)* }

        impl $kind {
            /// All values, in the order of Kafka's numbers.
            pub const ALL: &[$kind] = &[$($kind::$name),*];

            /// Returns Kafka's number.
            pub fn code(self) -> i8 {
                match self { $($kind::$name => $code,)* }
            }

            /// Returns the value with this number.
            pub fn from_code(code: i8) -> Option<$kind> {
                match code { $($code => Some($kind::$name),)* _ => None }
            }

            /// Returns the name in lower case, as the command line writes it.
            pub fn name(self) -> &'static str {
                match self { $($kind::$name => $text,)* }
            }

            /// Returns the value with this name, in any case and with `-` or `_`.
            pub fn from_name(name: &str) -> Option<$kind> {
                let name = name.to_lowercase().replace('_', "-");
                $kind::ALL.iter().copied().find(|kind| kind.name() == name || kind.name().replace('-', "") == name)
            }
        }

        impl From<$kind> for i8 {
            fn from(kind: $kind) -> i8 {
                kind.code()
            }
        }

        impl TryFrom<i8> for $kind {
            type Error = String;

            fn try_from(code: i8) -> Result<Self, String> {
                $kind::from_code(code).ok_or_else(|| format!("{code} is not a valid {}", stringify!($kind)))
            }
        }
    )*};
}

kinds! {
    /// The type of a resource.
    ResourceType {
        Topic = 2 "topic",
        Group = 3 "group",
        Cluster = 4 "cluster",
        TransactionalId = 5 "transactional-id",
        DelegationToken = 6 "delegation-token",
        User = 7 "user",
    }
    /// The way in which a rule names resources.
    Pattern {
        Literal = 3 "literal",
        Prefixed = 4 "prefixed",
    }
    /// An operation on a resource.
    Operation {
        All = 2 "all",
        Read = 3 "read",
        Write = 4 "write",
        Create = 5 "create",
        Delete = 6 "delete",
        Alter = 7 "alter",
        Describe = 8 "describe",
        ClusterAction = 9 "cluster-action",
        DescribeConfigs = 10 "describe-configs",
        AlterConfigs = 11 "alter-configs",
        IdempotentWrite = 12 "idempotent-write",
        CreateTokens = 13 "create-tokens",
        DescribeTokens = 14 "describe-tokens",
        TwoPhaseCommit = 15 "two-phase-commit",
    }
    /// The effect of a rule.
    Permission {
        Deny = 2 "deny",
        Allow = 3 "allow",
    }
}

impl Operation {
    /// Returns true if a rule that allows `self` also allows `wanted`. A rule that denies implies nothing.
    pub(super) fn implies(self, wanted: Operation) -> bool {
        use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
        match wanted {
            Describe => matches!(self, Read | Write | Delete | Alter),
            DescribeConfigs => self == AlterConfigs,
            _ => false,
        }
    }
}

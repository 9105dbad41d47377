//! Authentication, authorization and quotas: SASL mechanisms as state machines, ACLs, and usage limits.
//!
//! The crate does no I/O, reads no clock, and stores nothing. Time and randomness are passed in as arguments. The
//! cluster image stores users, ACLs and quotas, and the broker evaluates them with this crate.
//!
//! ```
//! use security::{Acl, Operation, Pattern, Permission, Requester, ResourceType, Rules, Verdict};
//!
//! let mut rules = Rules::default();
//! rules.insert(&Acl {
//!     resource: ResourceType::Topic,
//!     name: "orders".into(),
//!     pattern: Pattern::Literal,
//!     principal: "User:shop".into(),
//!     host: "*".into(),
//!     operation: Operation::Write,
//!     permission: Permission::Allow,
//! });
//! let shop = Requester { principal: "User:shop", host: [127, 0, 0, 1].into() };
//! assert_eq!(rules.decide(&shop, Operation::Write, ResourceType::Topic, "orders"), Verdict::Allowed);
//! assert_eq!(rules.decide(&shop, Operation::Read, ResourceType::Topic, "orders"), Verdict::Denied);
//! ```
//!
//! | module | job |
//! |---|---|
//! | `sasl` | SCRAM, PLAIN and OAUTHBEARER, as a server and as a client |
//! | `token` | JWTs from identity providers |
//! | `delegation` | delegation tokens |
//! | `access_key` | access keys, and Amazon's Signature Version 4 |
//! | `certificate` | mapping a client certificate to a user, and certificate validity periods |
//! | `store` | key stores in the formats PEM, PKCS12 and JKS |
//! | `tls` | certificate verification for TLS clients and servers |
//! | `acl` | ACLs as in Kafka's StandardAuthorizer |
//! | `quota` | quotas and throttle times |

mod access_key;
mod acl;
mod certificate;
mod delegation;
mod quota;
mod sasl;
mod store;
mod tls;
mod token;

pub use access_key::{SIGV4, SignedRequest, access_key_id, access_key_secret, access_key_suffix, sha256};
pub use acl::{
    Acl, AclFilter, CLUSTER, Operation, Pattern, PatternFilter, Permission, Requester, ResourceType, Rules, Verdict,
    is_host,
};
pub use certificate::{InvalidRule, NameRules, subject, validity_ms};
pub use delegation::{DelegationToken, ENDS_TOKENS, is_signature, sign_token, token_password};
pub use quota::{Holder, InvalidQuota, Limit, Limits, Named, QuotaEntity, QuotaKind, Rate, Tokens, Window};
pub use sasl::{
    BEARER_GIVES_UP, Bearer, Credential, ImportedHash, LoginError, Scram, ScramClient, ScramServer, TOKEN_REJECTED,
    bearer_message, plain_message, read_plain,
};
pub use store::{StoreError, StorePasswords, key_to_pkcs8, pem_lines, read_key_store, read_trust_store};
pub use tls::{
    ClientVerifier, Purpose, ServerVerifier, TrustStoreError, Trusted, certified_key, root_certificate, tls_provider,
};
pub use token::{InvalidKeys, Token, TokenError, TokenKeys, TokenRules};

/// The principal of an unauthenticated client.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// The prefix of the user that a broker in RabbitMQ's image creates for itself. Its node id follows.
pub const BROKER_USER_PREFIX: &str = "tidelog-node-";

/// Returns the name of a user in ACLs.
pub fn principal_of(user: &str) -> String {
    format!("User:{user}")
}

/// Returns the user in a principal, unless that has another type.
pub fn user_of(principal: &str) -> Option<&str> {
    principal.strip_prefix("User:")
}

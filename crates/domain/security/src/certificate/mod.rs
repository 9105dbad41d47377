//! The user name of a client that presents a certificate: the certificate's subject, transformed by mapping rules.

mod name;
mod rules;
#[cfg(test)]
mod tests;
mod validity;

pub(crate) use name::attribute_text;
pub use name::subject;
pub use rules::{InvalidRule, NameRules};
pub use validity::validity_ms;

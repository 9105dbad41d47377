//! A certificate's common name as an identity. webpki looks only at subject alternative names.

use x509_parser::prelude::{GeneralName, GeneralSubtree, X509Certificate};

use super::Purpose;
use crate::certificate::attribute_text;

/// Returns true if a server's certificate has no DNS names, and has this host as its most specific common name. Java
/// accepts such certificates, and `keytool` creates them by default.
pub(super) fn names_host(certificate: &X509Certificate<'_>, host: &str) -> bool {
    let name = common_names(certificate).pop().flatten();
    !has_dns_names(certificate) && name.is_some_and(|name| matches_host(&name, host.trim_end_matches('.')))
}

/// Returns false if a common name identifies the peer, and is outside the DNS name constraints of `ca`. It identifies
/// every client, because it becomes the principal.
pub(super) fn is_permitted(certificate: &X509Certificate<'_>, purpose: Purpose, ca: &X509Certificate<'_>) -> bool {
    if purpose == Purpose::Server && has_dns_names(certificate) {
        return true;
    }
    let constraints = match ca.name_constraints() {
        Ok(Some(constraints)) => constraints.value,
        Ok(None) => return true,
        Err(_) => return false,
    };
    let permitted = domains(constraints.permitted_subtrees.as_deref());
    let excluded = domains(constraints.excluded_subtrees.as_deref());
    common_names(certificate).iter().all(|name| {
        let Some(name) = name else { return false };
        let is_included = permitted.is_empty() || permitted.iter().any(|domain| is_within(name, domain));
        is_included && !excluded.iter().any(|domain| is_within(name, domain) || matches_host(name, domain))
    })
}

/// Returns the common names in lower case, with `None` for one that is not a string.
fn common_names(certificate: &X509Certificate<'_>) -> Vec<Option<String>> {
    let names = certificate.subject().iter_common_name();
    names.map(|name| Some(attribute_text(name.attr_value())?.to_ascii_lowercase())).collect()
}

fn has_dns_names(certificate: &X509Certificate<'_>) -> bool {
    match certificate.subject_alternative_name() {
        Ok(Some(names)) => names.value.general_names.iter().any(|name| matches!(name, GeneralName::DNSName(_))),
        Ok(None) => false,
        Err(_) => true,
    }
}

fn domains(subtrees: Option<&[GeneralSubtree<'_>]>) -> Vec<String> {
    let domain = |subtree: &GeneralSubtree<'_>| match subtree.base {
        GeneralName::DNSName(domain) => Some(domain.to_ascii_lowercase()),
        _ => None,
    };
    subtrees.unwrap_or_default().iter().filter_map(domain).collect()
}

/// `example.com` contains itself and its subdomains, and `.example.com` only the subdomains.
fn is_within(name: &str, domain: &str) -> bool {
    let Some(prefix) = name.strip_suffix(domain) else { return false };
    domain.is_empty() || domain.starts_with('.') || prefix.is_empty() || prefix.ends_with('.')
}

/// A wildcard stands for exactly the first label, and needs two more labels.
fn matches_host(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, parent))) => domain.contains('.') && domain.eq_ignore_ascii_case(parent),
        _ => name.eq_ignore_ascii_case(host),
    }
}

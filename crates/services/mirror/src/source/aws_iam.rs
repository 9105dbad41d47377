//! Makes the tokens for IAM access control in Amazon MSK. A token is a URL for the action `kafka-cluster:Connect`, which
//! is presigned with Signature Version 4 and encoded in Base64.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bucket::AwsIdentity;
use client::TokenSource;
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::{Clock, HostPort};
use node::{Env, public_authorities};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use security::{SIGV4, SignedRequest, bearer_message, tls_provider};

/// The seconds for which a token is valid, as in Amazon's libraries.
const LIFETIME_S: &str = "900";

/// The characters that are encoded in a signed query.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The AWS identity of this process, and the region of the cluster.
pub(super) struct AwsIamTokens {
    identity: AwsIdentity,
    region: String,
    clock: Arc<dyn Clock>,
}

/// An access key.
struct Key<'a> {
    id: &'a str,
    secret: &'a str,
    session_token: Option<&'a str>,
}

impl AwsIamTokens {
    pub(super) fn new(env: &Env, bootstrap: &[HostPort]) -> Result<Self, String> {
        // Only a web identity needs CAs, and reports their absence by itself.
        let identity = AwsIdentity::find(Arc::new(tls_provider()), public_authorities(&*env.disk).unwrap_or_default())?;
        let region = bootstrap.iter().find_map(|address| region_of(&address.host)).or(identity.region.as_deref());
        let region = region.ok_or("the address of Amazon MSK names no region; set AWS_REGION")?.to_owned();
        Ok(AwsIamTokens { identity, region, clock: env.clock.clone() })
    }
}

/// Returns the region in a name such as `b-1.shop.abc123.c2.kafka.eu-west-1.amazonaws.com`.
fn region_of(host: &str) -> Option<&str> {
    let (before, _) = host.rsplit_once(".amazonaws.com").or_else(|| host.rsplit_once(".api.aws"))?;
    let mut labels = before.rsplit('.');
    let region = labels.next()?;
    labels.next()?.starts_with("kafka").then_some(region)
}

impl TokenSource for AwsIamTokens {
    fn first_message(&self) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async {
            let fix = "give the process an IAM role, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
            let key = self.identity.key().await.map_err(|err| format!("{err}; {fix}"))?;
            let key = Key { id: &key.key_id, secret: &key.secret_key, session_token: key.token.as_deref() };
            let now = Timestamp::from_millisecond(self.clock.now_ms()).map_err(|err| err.to_string())?;
            let url = format!("{}&User-Agent=tidelog", presigned_url(&key, &self.region, now));
            Ok(bearer_message(&URL_SAFE_NO_PAD.encode(url), &[]))
        })
    }
}

fn presigned_url(key: &Key<'_>, region: &str, now: Timestamp) -> String {
    let host = format!("kafka.{region}.amazonaws.com");
    let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
    let scope = format!("{}/{region}/kafka-cluster/aws4_request", now.strftime("%Y%m%d"));
    let credential = format!("{}/{scope}", key.id);
    // The parameters are signed in the order of their names.
    let parameters = [
        ("Action", Some("kafka-cluster:Connect")),
        ("X-Amz-Algorithm", Some(SIGV4)),
        ("X-Amz-Credential", Some(&credential)),
        ("X-Amz-Date", Some(&time)),
        ("X-Amz-Expires", Some(LIFETIME_S)),
        ("X-Amz-Security-Token", key.session_token),
        ("X-Amz-SignedHeaders", Some("host")),
    ];
    let encode =
        |(name, value): (&str, Option<&str>)| Some(format!("{name}={}", utf8_percent_encode(value?, RESERVED)));
    let query = parameters.into_iter().filter_map(encode).collect::<Vec<_>>().join("&");

    let head = format!("GET\n/\n{query}\nhost:{host}\n\nhost");
    let signature = SignedRequest { time: &time, scope: &scope, head: &head, body: &[] }.signature(key.secret);
    format!("https://{host}/?{query}&X-Amz-Signature={signature}")
}

impl fmt::Debug for AwsIamTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AwsIamTokens in {}", self.region)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected signature is from Amazon's `aws-msk-iam-sasl-signer-python`, for the same key and time.
    #[test]
    fn the_signature_is_that_of_amazons_library() {
        let key = Key { id: "AKIDEXAMPLE", secret: "se/cret", session_token: Some("to/k+en=") };
        let url = presigned_url(&key, "eu-west-1", "2026-01-02T03:04:05Z".parse().unwrap());
        assert!(
            url.ends_with("&X-Amz-Signature=3ad00b9f3ad1542c435d47dfadead20618f4fdee9365e95f0832b95004d1c508"),
            "{url}"
        );
    }

    #[test]
    fn the_region_is_taken_only_from_the_names_of_msk() {
        let hosts = [
            "b-1.shop.abc123.c2.kafka.eu-west-1.amazonaws.com",
            "boot-abc.c3.kafka-serverless.cn-north-1.amazonaws.com.cn",
            "ec2-1-2-3-4.compute-1.amazonaws.com",
        ];
        assert_eq!(hosts.map(region_of), [Some("eu-west-1"), Some("cn-north-1"), None]);
    }
}

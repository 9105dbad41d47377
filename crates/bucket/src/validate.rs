//! Checks the settings that go into each request, because object_store panics on invalid ones. No error quotes a value:
//! it may contain a secret.

use http::{HeaderValue, Uri};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use url::Url;

pub(crate) fn s3(builder: &AmazonS3Builder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    let bucket = value(AmazonS3ConfigKey::Bucket).unwrap_or_default();
    if format!("/{bucket}").parse::<Uri>().is_err() {
        return Err("the bucket's name has a space or another character that a URL can't contain".to_owned());
    }
    header("AWS_REGION", value(AmazonS3ConfigKey::Region))?;
    header("AWS_ACCESS_KEY_ID", value(AmazonS3ConfigKey::AccessKeyId))?;
    header("AWS_SESSION_TOKEN", value(AmazonS3ConfigKey::Token))?;
    match (value(AmazonS3ConfigKey::S3Endpoint), value(AmazonS3ConfigKey::Endpoint), value(AmazonS3ConfigKey::Region)) {
        (Some(url), ..) => endpoint("AWS_ENDPOINT_URL_S3", Some(url)),
        (None, Some(url), _) => endpoint("AWS_ENDPOINT_URL (or the profile's endpoint_url)", Some(url)),
        (None, None, Some(region)) if !is_endpoint(&format!("https://s3.{region}.amazonaws.com")) => {
            Err("AWS_REGION is not the name of a region, such as eu-central-1".to_owned())
        }
        (None, None, _) => Ok(()),
    }
}

pub(crate) fn google(builder: &GoogleCloudStorageBuilder) -> Result<(), String> {
    endpoint("GOOGLE_BASE_URL", builder.get_config_value(&GoogleConfigKey::BaseUrl))
}

pub(crate) fn azure(builder: &MicrosoftAzureBuilder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    header("AZURE_STORAGE_ACCOUNT_NAME", value(AzureConfigKey::AccountName))?;
    header("AZURE_STORAGE_TOKEN", value(AzureConfigKey::Token))?;
    // Unlike the others, this client ignores spaces around its endpoint.
    endpoint("AZURE_STORAGE_ENDPOINT", value(AzureConfigKey::Endpoint).map(|url| url.trim().to_owned()))
}

fn header(name: &str, value: Option<String>) -> Result<(), String> {
    match value.as_deref().map(HeaderValue::from_str) {
        Some(Err(_)) => Err(format!("{name} contains a line break or another control character; remove it")),
        _ => Ok(()),
    }
}

fn endpoint(name: &str, url: Option<String>) -> Result<(), String> {
    match url {
        Some(url) if !is_endpoint(&url) => Err(format!(
            "{name} must be a URL such as https://host:9000, without spaces; write an international host name in its \
             xn-- form"
        )),
        _ => Ok(()),
    }
}

/// object_store parses a URL with two libraries, and each accepts some that the other refuses.
fn is_endpoint(url: &str) -> bool {
    url.parse::<Uri>().is_ok() && Url::parse(url).is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
}

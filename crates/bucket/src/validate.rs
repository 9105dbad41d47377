//! Checks the settings that go into requests, because object_store panics on invalid ones. No error quotes a value: it
//! may contain a secret.

use std::env;

use http::{HeaderValue, Uri};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use url::Url;

pub(crate) fn s3(builder: &AmazonS3Builder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    path_segment("the bucket's name", value(AmazonS3ConfigKey::Bucket))?;
    if !is_true(value(AmazonS3ConfigKey::SkipSignature)) {
        header("AWS_REGION", value(AmazonS3ConfigKey::Region))?;
        header("AWS_ACCESS_KEY_ID", value(AmazonS3ConfigKey::AccessKeyId))?;
        header("AWS_SESSION_TOKEN", value(AmazonS3ConfigKey::Token))?;
    }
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
    let value = |key| builder.get_config_value(&key);
    // object_store's errors for these mistakes would quote the private key.
    for (name, key) in [
        ("GOOGLE_APPLICATION_CREDENTIALS", GoogleConfigKey::ApplicationCredentials),
        ("GOOGLE_SERVICE_ACCOUNT", GoogleConfigKey::ServiceAccount),
    ] {
        if value(key).is_some_and(|path| path.contains("private_key\"")) {
            return Err(format!("{name} must be the path of a file; set GOOGLE_SERVICE_ACCOUNT_KEY to the key itself"));
        }
    }
    if value(GoogleConfigKey::ServiceAccountKey).is_some_and(|key| !key.trim_start().starts_with('{')) {
        return Err("GOOGLE_SERVICE_ACCOUNT_KEY must be the JSON object in a key file, without quotes".to_owned());
    }
    endpoint("GOOGLE_BASE_URL", value(GoogleConfigKey::BaseUrl))
}

pub(crate) fn azure(builder: &MicrosoftAzureBuilder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    header("AZURE_STORAGE_ACCOUNT_NAME", value(AzureConfigKey::AccountName))?;
    header("AZURE_STORAGE_TOKEN", value(AzureConfigKey::Token))?;
    endpoint("AZURE_AUTHORITY_HOST", value(AzureConfigKey::AuthorityHost))?;
    path_segment("AZURE_TENANT_ID", value(AzureConfigKey::AuthorityId))?;
    let (name, url) = match is_true(value(AzureConfigKey::UseEmulator)) {
        true => ("AZURITE_BLOB_STORAGE_URL", env::var("AZURITE_BLOB_STORAGE_URL").ok()),
        false => ("AZURE_STORAGE_ENDPOINT", value(AzureConfigKey::Endpoint)),
    };
    // Unlike the others, this client normalizes its endpoint before it uses it.
    endpoint(name, url.map(|url| Url::parse(&url).map_or(url, String::from)))
}

fn is_true(value: Option<String>) -> bool {
    value.is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&&*value.to_lowercase()))
}

fn header(name: &str, value: Option<String>) -> Result<(), String> {
    match value.as_deref().map(HeaderValue::from_str) {
        Some(Err(_)) => Err(format!("{name} has a line break or another character that is not printable ASCII")),
        _ => Ok(()),
    }
}

fn path_segment(name: &str, value: Option<String>) -> Result<(), String> {
    match value.map(|value| format!("/{value}").parse::<Uri>()) {
        Some(Err(_)) => Err(format!("{name} has a space or another character that a URL can't contain")),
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

//! The settings of Google Cloud Storage.

use std::sync::Arc;

use object_store::ObjectStore;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Key};
use serde_json::Value;

use super::http::Connector;
use super::{RETRY, settings, validate, variable};

pub(super) fn open(bucket: &str, connector: Connector) -> Result<Arc<dyn ObjectStore>, String> {
    // Other programs use this variable for an account name, so it is used only if it is the path of a file.
    let key_file = variable("SERVICE_ACCOUNT").filter(|path| std::path::Path::new(path).is_file());
    let all = key_file.map(|path| (Key::ServiceAccount, path)).into_iter().chain(settings("GOOGLE_"));
    let builder = all
        .map(inline_if_converted)
        .fold(GoogleCloudStorageBuilder::new(), |it, (key, value)| it.with_config(key, value));
    let builder = builder.with_bucket_name(bucket);
    check(&builder)?;
    let store = builder.with_retry(RETRY).with_http_connector(connector).build();
    Ok(Arc::new(store.map_err(|error| error.to_string())?))
}

/// Replaces the path of a service account's key file by the key itself, if the file is in UTF-16 or has a byte order
/// mark. object_store can't read such a file.
fn inline_if_converted((key, value): (Key, String)) -> (Key, String) {
    if matches!(key, Key::ServiceAccount | Key::ApplicationCredentials)
        && let Ok(file) = std::fs::read(&value)
        && text_file::to_utf8(&file) != file
        && let Ok(text) = text_file::decode(&file)
        && serde_json::from_str::<Value>(&text).is_ok_and(|json| json["private_key"].is_string())
    {
        return (Key::ServiceAccountKey, text);
    }
    (key, value)
}

fn check(builder: &GoogleCloudStorageBuilder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    let mut keys = Vec::from_iter(value(Key::ServiceAccountKey));
    // object_store's errors for these mistakes would quote the private key.
    if keys.iter().any(|key| !key.trim_start().starts_with('{')) {
        return Err("GOOGLE_SERVICE_ACCOUNT_KEY must be the JSON object in a key file, without quotes".to_owned());
    }
    for (name, key) in [
        ("GOOGLE_SERVICE_ACCOUNT", Key::ServiceAccount),
        ("GOOGLE_APPLICATION_CREDENTIALS", Key::ApplicationCredentials),
    ] {
        let Some(path) = value(key) else { continue };
        if path.contains("private_key\"") {
            return Err(format!("{name} must be the path of a file; set GOOGLE_SERVICE_ACCOUNT_KEY to the key itself"));
        }
        keys.extend(std::fs::read_to_string(path).ok());
    }
    // object_store uses the first of these keys.
    let key: Value = keys.first().and_then(|key| serde_json::from_str(key).ok()).unwrap_or_default();
    if let Some(kind @ ("external_account" | "impersonated_service_account")) = key["type"].as_str() {
        return Err(format!(
            "Google credentials of the type {kind} are not supported; use a service account's key, or the service \
             account of the machine or pod"
        ));
    }
    match value(Key::BaseUrl) {
        Some(url) => validate::endpoint("GOOGLE_BASE_URL", Some(url)),
        None => validate::endpoint("gcs_base_url in the Google key", key["gcs_base_url"].as_str().map(str::to_owned)),
    }
}

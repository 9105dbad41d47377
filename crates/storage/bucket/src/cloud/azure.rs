//! The settings of Azure Blob Storage: object_store's variables, and those of the `az` command.

use std::sync::Arc;

use object_store::ObjectStore;
use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};
use url::Url;

use super::http::Connector;
use super::{RETRY, settings, validate, variable};

pub(super) fn open(container: &str, connector: Connector) -> Result<Arc<dyn ObjectStore>, String> {
    // A later value replaces an earlier one.
    let mut all = Vec::from_iter(variable("AZURE_STORAGE_ACCOUNT").map(|name| (Key::AccountName, name)));
    all.extend(variable("AZURE_STORAGE_KEY").map(|key| (Key::AccessKey, key)));
    all.extend(variable("AZURE_STORAGE_CONNECTION_STRING").map_or(Ok(Vec::new()), |text| parse(&text))?);
    all.extend(settings("AZURE_"));
    all.extend(variable("IDENTITY_ENDPOINT").map(|url| (Key::MsiEndpoint, url)));
    let builder = all.into_iter().fold(MicrosoftAzureBuilder::new(), |it, (key, value)| it.with_config(key, value));
    let builder = builder.with_container_name(container);
    check(&builder)?;
    let store = builder.with_allow_http(true).with_retry(RETRY).with_http_connector(connector).build();
    Ok(Arc::new(store.map_err(|error| error.to_string())?))
}

/// Returns the settings in a connection string.
fn parse(text: &str) -> Result<Vec<(Key, String)>, String> {
    let value = |name: &str| {
        let mut pairs = text.split(';').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| key.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim().to_owned())
    };
    let endpoint = value("BlobEndpoint").or_else(|| {
        let protocol = value("DefaultEndpointsProtocol").unwrap_or_else(|| "https".to_owned());
        Some(format!("{protocol}://{}.blob.{}", value("AccountName")?, value("EndpointSuffix")?))
    });
    // A connection string with a shared access signature names the account only in its endpoint.
    let account = value("AccountName").or_else(|| {
        let url = Url::parse(endpoint.as_ref()?).ok()?;
        url.host_str()?.split('.').next().map(str::to_owned)
    });
    let settings = [
        (Key::AccountName, account),
        (Key::AccessKey, value("AccountKey")),
        (Key::SasKey, value("SharedAccessSignature")),
        (Key::Endpoint, endpoint),
        (Key::UseEmulator, value("UseDevelopmentStorage")),
    ];
    let settings: Vec<_> = settings.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
    if settings.is_empty() {
        Err("AZURE_STORAGE_CONNECTION_STRING has neither AccountName nor BlobEndpoint".to_owned())
    } else {
        Ok(settings)
    }
}

fn check(builder: &MicrosoftAzureBuilder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    let is_emulator = validate::is_true(value(Key::UseEmulator));
    if value(Key::AccountName).is_none() && !is_emulator {
        return Err("set AZURE_STORAGE_ACCOUNT or AZURE_STORAGE_CONNECTION_STRING".to_owned());
    }
    validate::header("AZURE_STORAGE_ACCOUNT_NAME", value(Key::AccountName))?;
    validate::header("AZURE_STORAGE_TOKEN", value(Key::Token))?;
    if value(Key::AccessKey).is_none() && value(Key::Token).is_none() && !is_emulator {
        validate::endpoint("AZURE_AUTHORITY_HOST", value(Key::AuthorityHost))?;
        validate::path_segment("AZURE_TENANT_ID", value(Key::AuthorityId))?;
    }
    let (name, url) = if is_emulator {
        ("AZURITE_BLOB_STORAGE_URL", std::env::var("AZURITE_BLOB_STORAGE_URL").ok())
    } else {
        ("AZURE_STORAGE_ENDPOINT", value(Key::Endpoint))
    };
    // Unlike the S3 and Google clients, the Azure client normalizes its endpoint before using it.
    validate::endpoint(name, url.map(|url| Url::parse(&url).map_or(url, String::from)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_strings_of_the_portal_are_understood() {
        let pairs = |text| parse(text).unwrap().into_iter().map(|(_, value)| value).collect::<Vec<_>>();
        let with_key =
            "DefaultEndpointsProtocol=https;AccountName=logs;AccountKey=a2V5==;EndpointSuffix=core.windows.net";
        assert_eq!(pairs(with_key), ["logs", "a2V5==", "https://logs.blob.core.windows.net"]);
        let with_signature = "BlobEndpoint=https://logs.blob.core.windows.net/;SharedAccessSignature=sv=1&sig=x";
        assert_eq!(pairs(with_signature), ["logs", "sv=1&sig=x", "https://logs.blob.core.windows.net/"]);
        assert!(parse("a2V5").is_err());
    }
}

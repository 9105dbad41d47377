//! The settings of S3. object_store finds credentials in the environment, a web identity, a container and the
//! instance's role. This module adds the profiles that `aws configure` stores.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential, AwsCredentialProvider};
use object_store::{CredentialProvider, ObjectStore};
use rustls::crypto::CryptoProvider;
use url::Url;

use super::errors::{Operation, Provider, explain};
use super::http::Connector;
use super::{RETRY, settings, validate, variable};

/// The AWS identity of this process, for other services than S3.
#[derive(Debug)]
pub struct AwsIdentity {
    credentials: AwsCredentialProvider,
    /// The region of the environment or the profile.
    pub region: Option<String>,
}

impl AwsIdentity {
    /// Finds the credentials as for a bucket. Sends no request. `ca_bundle` has the system's CA certificates in PEM.
    ///
    /// # Errors
    /// A message without credentials.
    pub fn find(crypto: Arc<CryptoProvider>, ca_bundle: Vec<u8>) -> Result<Self, String> {
        let builder = builder("unused", Connector::new(crypto, ca_bundle)?)?;
        let region = builder.get_config_value(&Key::Region);
        let store = builder.build().map_err(|error| error.to_string())?;
        Ok(AwsIdentity { credentials: store.credentials().clone(), region })
    }

    /// Returns the current access key.
    ///
    /// # Errors
    /// A message without credentials.
    pub async fn key(&self) -> Result<Arc<AwsCredential>, String> {
        let key = self.credentials.get_credential().await;
        key.map_err(|error| explain(&error, Provider::Aws, Operation::Read, "the AWS credentials").to_string())
    }
}

pub(super) fn open(bucket: &str, connector: Connector) -> Result<Arc<dyn ObjectStore>, String> {
    Ok(Arc::new(builder(bucket, connector)?.build().map_err(|error| error.to_string())?))
}

fn builder(bucket: &str, mut connector: Connector) -> Result<AmazonS3Builder, String> {
    let builder =
        settings("AWS_").into_iter().fold(AmazonS3Builder::new(), |it, (key, value)| it.with_config(key, value));
    // Some servers that speak S3 have no bulk deletion, and objects are deleted one at a time anyway.
    let builder = builder.with_bucket_name(bucket).with_disable_bulk_delete(true);
    let profile = Profile::read();
    let mut builder = with_credentials(builder, &profile)?;
    for (name, key) in [("region", Key::Region), ("endpoint_url", Key::Endpoint)] {
        if let (None, Some(value)) = (builder.get_config_value(&key), profile.value(name)) {
            builder = builder.with_config(key, value);
        }
    }
    if let Some(path) = variable("AWS_CA_BUNDLE").or_else(|| profile.value("ca_bundle")) {
        let failed = |reason: String| format!("AWS_CA_BUNDLE (or the profile's ca_bundle) {path}: {reason}");
        if connector.trust(&std::fs::read(&path).map_err(|error| failed(error.to_string()))?) == 0 {
            return Err(failed("the file has no certificate in PEM".to_owned()));
        }
    }
    check(&builder)?;
    // object_store signs the host name in lower case, but sends it as it is given.
    for key in [Key::Endpoint, Key::S3Endpoint] {
        if let Some(url) = builder.get_config_value(&key).and_then(|url| Url::parse(&url).ok()) {
            builder = builder.with_config(key, url.as_str().trim_end_matches('/'));
        }
    }
    Ok(builder.with_allow_http(true).with_retry(RETRY).with_http_connector(connector))
}

/// Uses the profile's credentials if the environment has no key. A profile that can't be used is an error: otherwise
/// the broker would silently act as the instance's role.
fn with_credentials(builder: AmazonS3Builder, profile: &Profile) -> Result<AmazonS3Builder, String> {
    let has = |key| builder.get_config_value(&key).is_some();
    if has(Key::AccessKeyId) || validate::is_true(builder.get_config_value(&Key::SkipSignature)) {
        return Ok(builder);
    }
    let name = &profile.name;
    if let (Some(role), Some(token)) = (profile.value("role_arn"), profile.value("web_identity_token_file")) {
        return Ok(builder.with_config(Key::RoleArn, role).with_config(Key::WebIdentityTokenFile, token));
    }
    let has_key = profile.value("aws_access_key_id").is_some();
    if has(Key::WebIdentityTokenFile) && !has_key {
        return Ok(builder);
    }
    // As in AWS's tools, a role and single sign-on take precedence over a key, and a key over a process.
    let unsupported = ["role_arn", "sso_session", "sso_start_url", "credential_process", "login_session"];
    let unsupported = &unsupported[..if has_key { 3 } else { 5 }];
    if let Some(setting) = unsupported.iter().find(|setting| profile.value(setting).is_some()) {
        return Err(format!(
            "the AWS profile {name} uses {setting}, which is not supported; use a profile with an access key, the \
             machine's role, or the variables of `aws configure export-credentials --format env`"
        ));
    }
    if has_key {
        profile.credential()?;
        return Ok(builder.with_credentials(Arc::new(ProfileCredentials)));
    }
    if profile.lines.is_none() && name != "default" {
        Err(format!("AWS_PROFILE is {name}, but the files in ~/.aws have no such profile"))
    } else {
        Ok(builder)
    }
}

fn check(builder: &AmazonS3Builder) -> Result<(), String> {
    let value = |key| builder.get_config_value(&key);
    validate::path_segment("the bucket's name", value(Key::Bucket))?;
    if !validate::is_true(value(Key::SkipSignature)) {
        validate::header("AWS_REGION", value(Key::Region))?;
        validate::header("AWS_ACCESS_KEY_ID", value(Key::AccessKeyId))?;
        validate::header("AWS_SESSION_TOKEN", value(Key::Token))?;
    }
    if value(Key::AccessKeyId).is_none() {
        validate::endpoint("AWS_ENDPOINT_URL_STS", value(Key::StsEndpoint))?;
        validate::endpoint("AWS_METADATA_ENDPOINT", value(Key::MetadataEndpoint))?;
        validate::endpoint("AWS_CONTAINER_CREDENTIALS_FULL_URI", value(Key::ContainerCredentialsFullUri))?;
        validate::path_segment("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", value(Key::ContainerCredentialsRelativeUri))?;
        let token = value(Key::ContainerAuthorizationTokenFile).and_then(|path| std::fs::read_to_string(path).ok());
        validate::header("the file AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token)?;
    }
    let kinds = ["AES256", "aws:kms", "aws:kms:dsse", "sse-c"];
    if variable("AWS_SERVER_SIDE_ENCRYPTION").is_some_and(|kind| !kinds.contains(&&*kind)) {
        return Err(format!("AWS_SERVER_SIDE_ENCRYPTION must be one of {}", kinds.join(", ")));
    }
    match (value(Key::S3Endpoint), value(Key::Endpoint), value(Key::Region)) {
        (Some(url), ..) => validate::endpoint("AWS_ENDPOINT_URL_S3", Some(url)),
        (None, Some(url), _) => validate::endpoint("AWS_ENDPOINT_URL (or the profile's endpoint_url)", Some(url)),
        (None, None, Some(region)) if !validate::is_endpoint(&format!("https://s3.{region}.amazonaws.com")) => {
            Err("AWS_REGION is not the name of a region, such as eu-central-1".to_owned())
        }
        (None, None, _) => Ok(()),
    }
}

/// The profile `AWS_PROFILE`, or else `default`.
struct Profile {
    name: String,
    /// The lines of the profile's sections, with those from the credentials file first. `None` if neither file has the
    /// profile.
    lines: Option<Vec<String>>,
}

impl Profile {
    fn read() -> Self {
        let name = variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
        let text = |path_variable, file| {
            let usual = || std::env::home_dir().unwrap_or_default().join(".aws").join(file);
            let file = std::fs::read(variable(path_variable).map_or_else(usual, PathBuf::from)).unwrap_or_default();
            text_file::decode_properties(&file).unwrap_or_default()
        };
        Profile::parse(name, &text("AWS_SHARED_CREDENTIALS_FILE", "credentials"), &text("AWS_CONFIG_FILE", "config"))
    }

    fn parse(name: String, credentials: &str, config: &str) -> Self {
        let default = section(config, "default").filter(|_| name == "default");
        let sections = [section(credentials, &name), section(config, &format!("profile {name}")), default];
        Profile { name, lines: sections.into_iter().flatten().reduce(|all, more| [all, more].concat()) }
    }

    fn value(&self, name: &str) -> Option<String> {
        self.lines.iter().flatten().find_map(|line| {
            let (key, value) = line.split_once('=')?;
            (key.trim().eq_ignore_ascii_case(name) && !value.trim().is_empty()).then(|| value.trim().to_owned())
        })
    }

    fn credential(&self) -> Result<AwsCredential, String> {
        let required = |key| self.value(key).ok_or_else(|| format!("the AWS profile {} has no {key}", self.name));
        let (key_id, token) = (required("aws_access_key_id")?, self.value("aws_session_token"));
        validate::header("the profile's aws_access_key_id", Some(key_id.clone()))?;
        validate::header("the profile's aws_session_token", token.clone())?;
        Ok(AwsCredential { key_id, secret_key: required("aws_secret_access_key")?, token })
    }
}

/// Returns the lines of a section of an INI file.
fn section(text: &str, name: &str) -> Option<Vec<String>> {
    let is_header = |line: &str| Some(line.strip_prefix('[')?.split_once(']')?.0.trim() == name);
    let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    lines.find(|line| is_header(line) == Some(true))?;
    Some(lines.take_while(|line| !line.starts_with('[')).map(str::to_owned).collect())
}

/// Reads the profile for each request, because other tools renew its key or session token.
#[derive(Debug)]
struct ProfileCredentials;

#[async_trait]
impl CredentialProvider for ProfileCredentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let credential = Profile::read().credential();
        credential.map(Arc::new).map_err(|message| object_store::Error::Generic { store: "S3", source: message.into() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_has_its_own_section_in_both_files() {
        let credentials = "[default]\naws_access_key_id = a\n\n[ops] # the team's\r\nAWS_ACCESS_KEY_ID=b=\n";
        let config = "[profile ops]\nregion=eu-central-1\n[profile empty]\n";
        let profile = |name: &str| Profile::parse(name.to_owned(), credentials, config);
        assert_eq!(profile("default").value("aws_access_key_id").as_deref(), Some("a"));
        assert_eq!(profile("default").value("region"), None);
        assert_eq!(profile("ops").value("aws_access_key_id").as_deref(), Some("b="));
        assert_eq!(profile("ops").value("region").as_deref(), Some("eu-central-1"));
        assert!(profile("empty").lines.is_some() && profile("misspelt").lines.is_none());
    }
}

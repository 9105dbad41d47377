//! Reads the settings of a connection from a client's properties file, and makes a client of them.

use std::path::Path;
use std::sync::Arc;

use client::{Client, Login, Options, Tls, TokenSource};
use config::{ClientFile, ClientMechanism, ReadFile};
use mirror_api::{CLIENT_ID, Secret, Source, SourceLogin, SourceTls, TokenService};
use model::HostPort;
use node::{Env, public_authorities, read_certificate};

use super::aws_iam::AwsIamTokens;
use super::oauth::{OAuthTokens, form_encode};

const OAUTHBEARER: &str = "OAUTHBEARER";

/// The options of Amazon's login module that select another identity than that of the process.
const AWS_IDENTITY_OPTIONS: [&str; 2] = ["awsProfileName", "awsRoleArn"];

/// Returns the settings of a source. If it only names a file, this broker reads it.
pub(crate) async fn resolve(env: &Env, source: &Source) -> Result<Source, String> {
    let Some(path) = source.file.clone() else { return Ok(source.clone()) };
    let disk = env.disk.clone();
    let resolve = move || {
        let read = |path: &Path| Ok(read_certificate(&*disk, path).map_err(|err| err.to_string())?.text);
        let text = text_file::decode_properties(&read(path.as_ref())?).map_err(|err| format!("{path}: {err}"))?;
        let file = ClientFile::parse(&text).map_err(|err| format!("{path}:{err}"))?;
        // The file names the address too, so that no request can send its credentials elsewhere.
        let bootstrap = file.bootstrap.as_ref().ok_or_else(|| format!("{path} has no bootstrap.servers; add them"))?;
        source_of_file(&file, bootstrap, &read, &|| public_authorities(&*disk))
    };
    env.blocking(resolve).await
}

/// Returns the settings of a source, with the content of all files that `file` names. `default_cas` reads the CAs that
/// are trusted without a trust store.
///
/// # Errors
/// A setting is missing or not supported, or a file can't be read.
pub fn source_of_file(
    file: &ClientFile,
    bootstrap: &[HostPort],
    read: ReadFile<'_>,
    default_cas: &dyn Fn() -> Result<Vec<u8>, String>,
) -> Result<Source, String> {
    let bootstrap = bootstrap.iter().map(HostPort::to_string).collect::<Vec<_>>().join(",");
    let mut source = Source { bootstrap, ..Source::default() };
    let Some(protocol) = file.protocol else {
        if file.value("sasl.jaas.config").or(file.user()).is_some() {
            return Err("the source's settings have credentials, but no security.protocol".to_owned());
        }
        return Ok(source);
    };
    if protocol.has_login() {
        source.login = Some(source_login(file, read)?);
    }
    if protocol.has_tls() {
        let ca = text(file.trust_store(None).map_or_else(default_cas, |store| store.open(read))?);
        let identity = file.key_store(None).map(|store| store.open(read)).transpose()?.map(text).map(Secret);
        source.tls = Some(SourceTls { ca, checks_names: file.checks_names(), identity });
    }
    Ok(source)
}

/// Returns the credentials in a file.
///
/// # Errors
/// A setting is missing or not supported, or a file can't be read.
pub fn source_login(file: &ClientFile, read: ReadFile<'_>) -> Result<SourceLogin, String> {
    let (mechanism, (user, password), token_service) = match file.mechanism()? {
        ClientMechanism::Password(mechanism) => {
            let missing = "the settings need sasl.jaas.config with a username and a password, as Java clients do";
            let (user, password) = file.user().zip(file.password()).ok_or(missing)?;
            (mechanism, (user.to_owned(), password.to_owned()), None)
        }
        ClientMechanism::OAuth => (OAUTHBEARER, oauth_client(file)?, Some(oauth_server(file, read)?)),
        ClientMechanism::AwsIam => {
            if let Some(option) = AWS_IDENTITY_OPTIONS.iter().find(|option| file.login_option(option).is_some()) {
                return Err(format!(
                    "{option} is not supported; remove it, and run Tidelog with that role or AWS_PROFILE"
                ));
            }
            (OAUTHBEARER, Default::default(), Some(TokenService::AwsIam))
        }
    };
    Ok(SourceLogin {
        mechanism: mechanism.to_owned(),
        user: Secret(user),
        password: Secret(password),
        is_token: file.is_delegation_token(),
        token_service,
    })
}

/// Returns the id and the secret of an OAuth client.
fn oauth_client(file: &ClientFile) -> Result<(String, String), &'static str> {
    let id = file.first_of(&[
        "sasl.oauthbearer.client.credentials.client.id",
        "clientId",
        "oauth.client.id",
        "sasl.oauthbearer.client.id",
    ]);
    let secret = file.first_of(&[
        "sasl.oauthbearer.client.credentials.client.secret",
        "clientSecret",
        "oauth.client.secret",
        "sasl.oauthbearer.client.secret",
    ]);
    let missing = "OAUTHBEARER works only with client credentials; add clientId and clientSecret to sasl.jaas.config";
    let (id, secret) = id.zip(secret).ok_or(missing)?;
    let is_encoded = file.value("sasl.oauthbearer.header.urlencode").is_some_and(|it| it.eq_ignore_ascii_case("true"));
    let encode = |text: &str| if is_encoded { form_encode(text.trim()) } else { text.trim().to_owned() };
    Ok((encode(id), encode(secret)))
}

fn oauth_server(file: &ClientFile, read: ReadFile<'_>) -> Result<TokenService, String> {
    let url = file.first_of(&["sasl.oauthbearer.token.endpoint.url", "oauth.token.endpoint.uri"]);
    let url = url.filter(|url| ["https://", "http://"].iter().any(|scheme| url.starts_with(scheme)));
    Ok(TokenService::OAuth {
        url: url.ok_or("OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url with an HTTPS or HTTP URL")?.to_owned(),
        scope: file.first_of(&["sasl.oauthbearer.scope", "scope", "oauth.scope"]).map(str::to_owned),
        audience: file.first_of(&["oauth.audience"]).map(str::to_owned),
        ca: file.token_trust_store().map(|store| store.open(read)).transpose()?.map(text),
        extensions: file.extensions(),
    })
}

fn text(pem: Vec<u8>) -> String {
    String::from_utf8_lossy(&pem).into_owned()
}

/// Returns a client of a source, without connecting.
///
/// # Errors
/// The address, the certificates or the AWS settings can't be used.
pub fn source_client(env: &Env, source: &Source) -> Result<Client, String> {
    let bootstrap = HostPort::parse_list(&source.bootstrap).map_err(|err| err.to_string())?;
    let options = Options {
        client_id: CLIENT_ID.to_owned(),
        tls: source.tls.as_ref().map(tls).transpose()?,
        network: env.source_dialer.clone(),
        ..source.login.clone().map(|login| login_options(env, login, &bootstrap)).transpose()?.unwrap_or_default()
    };
    Ok(Client::new(bootstrap, options))
}

/// Returns the default options of a client, with these credentials.
///
/// # Errors
/// The AWS settings can't be used.
pub fn login_options(env: &Env, login: SourceLogin, bootstrap: &[HostPort]) -> Result<Options, String> {
    let SourceLogin { mechanism, user, password, is_token, token_service } = login;
    let tokens: Option<Arc<dyn TokenSource>> = match token_service {
        Some(TokenService::OAuth { url, scope, audience, ca, extensions }) => {
            let credentials = Secret(format!("{}:{}", user.0, password.0));
            Some(Arc::new(OAuthTokens {
                env: env.clone(),
                url,
                credentials,
                scope,
                audience,
                ca,
                extensions,
                cached: Default::default(),
            }))
        }
        Some(TokenService::AwsIam) => Some(Arc::new(AwsIamTokens::new(env, bootstrap)?)),
        None => None,
    };
    let login = Login { user: user.0, password: password.0, mechanism, by_token: is_token };
    Ok(Options { login: Some(login), tokens, ..Options::default() })
}

fn tls(SourceTls { ca, checks_names, identity }: &SourceTls) -> Result<Tls, String> {
    let tls = match identity {
        Some(identity) => Tls::trusting_and_showing(ca.as_bytes(), *checks_names, identity.0.as_bytes()),
        None => Tls::trusting(ca.as_bytes(), *checks_names),
    };
    tls.ok_or_else(|| "the certificates for the source can't be used; check its truststore and keystore".to_owned())
}

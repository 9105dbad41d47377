//! Sources that need tokens, logins that expire, and old message formats, with Apache Kafka.

use std::io::{BufRead, BufReader, Read, Write};
use std::iter::repeat;
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::Bytes;
use model::ErrorCode;
use support::librdkafka::create_topic;
use support::{Kafka, LIMIT, free_port};
use wire::messages::api_versions_response::ApiVersion;
use wire::messages::{ApiVersionsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeResponse};
use wire::{ApiKey, Incoming};

use crate::common::*;
use crate::proxy::read_frame;

/// Kafka's `connections.max.reauth.ms`.
const LOGIN_LIFETIME: Duration = Duration::from_secs(6);

/// Starts an OAuth server for the client `mirror`. Returns its URL, and the times at which it issues unsigned tokens.
fn token_server() -> (String, Receiver<Instant>) {
    let (listener, (issued, times)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let url = format!("http://{}/token", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let (mut stream, mut head) = (BufReader::new(stream.unwrap()), String::new());
            while stream.read_line(&mut head).unwrap() > 2 {}
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
            let mut form = vec![0; length.parse().unwrap()];
            stream.read_exact(&mut form).unwrap();
            let is_valid = head.contains(&STANDARD.encode("mirror:top-secret"))
                && form == b"grant_type=client_credentials&scope=kafka+read&audience=old";
            let expires = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + 3600;
            let parts = [r#"{"alg":"none"}"#.to_owned(), format!(r#"{{"sub":"mirror","exp":{expires}}}"#)];
            let [header, claims] = parts.map(|part| URL_SAFE_NO_PAD.encode(part));
            let body = format!(r#"{{"access_token":"{header}.{claims}.","expires_in":2}}"#);
            let status = if is_valid { "200 OK" } else { "401 Unauthorized" };
            write!(stream.get_mut(), "HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
            issued.send(Instant::now()).ok();
        }
    });
    (url, times)
}

/// Returns a message in the format of Kafka 0.10, at offset 0.
fn old_message() -> Vec<u8> {
    let message = [&[1, 0][..], &i64::MAX.to_be_bytes(), &(-1_i32).to_be_bytes(), &1_i32.to_be_bytes(), b"x"].concat();
    let size = u32::try_from(4 + message.len()).unwrap();
    [&[0; 8][..], &size.to_be_bytes(), &crc32fast::hash(&message).to_be_bytes(), &message].concat()
}

#[test]
fn a_limit_on_logins_is_retried_and_a_rejected_token_has_the_sources_reason_unless_that_quotes_it() {
    let (listener, (url, _issued)) = (TcpListener::bind("127.0.0.1:0").unwrap(), token_server());
    let (address, (sent, logins)) = (listener.local_addr().unwrap(), channel());
    std::thread::spawn(move || {
        let reasons = ["[1]: Too many connects", "Access denied"].into_iter().chain(repeat("Invalid: MESSAGE"));
        for (stream, reason) in listener.incoming().zip(reasons) {
            reject_login(stream.unwrap(), reason, &sent).ok();
        }
    });
    let (broker, folder) = (launch().start().unwrap(), tempfile::tempdir().unwrap());
    let (path, options) =
        (folder.path().join("client.properties"), "oauth.audience='old' oauth.sasl.extension.pool='p'");
    let settings = format!(
        "bootstrap.servers={address}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
         sasl.oauthbearer.token.endpoint.url={url}\nsasl.oauthbearer.extensions=cluster=a,zone=b\n\
         sasl.jaas.config=Module required clientId='mirror' clientSecret='top-secret' scope='kafka read' {options};"
    );
    std::fs::write(&path, settings).unwrap();
    let create = format!("mirror create old --source-config {} --topics orders", path.display());
    assert_fails(command(&broker.address(), &create), "the source rejects the login: Access denied");
    assert!(logins.recv().unwrap().ends_with(b"\x01pool=p\x01cluster=a\x01zone=b\x01\x01"));
    let error = assert_fails(command(&broker.address(), &create), "the source rejects the credentials");
    assert!(!error.contains("Bearer"), "{error}");
}

/// Answers a client up to its first SASL message, which goes to `sent`, and replaces MESSAGE in `reason`.
fn reject_login(mut stream: TcpStream, reason: &str, sent: &Sender<Bytes>) -> std::io::Result<()> {
    loop {
        let Ok(Incoming::Request(header, body)) = wire::parse_request(read_frame(&mut stream)?.slice(4..)) else {
            panic!()
        };
        let (version, id) = (header.version, header.correlation_id);
        let api = |key: ApiKey| ApiVersion::default().with_api_key(key as i16).with_max_version(1);
        let apis = [ApiKey::SaslHandshake, ApiKey::SaslAuthenticate].map(api).to_vec();
        let response = match header.api {
            ApiKey::ApiVersions => {
                wire::encode_response(version, id, ApiVersionsResponse::default().with_api_keys(apis))
            }
            ApiKey::SaslHandshake => wire::encode_response(version, id, SaslHandshakeResponse::default()),
            _ => {
                let message = wire::decode::<SaslAuthenticateRequest>(version, body).unwrap().auth_bytes;
                let reason = reason.replace("MESSAGE", &String::from_utf8_lossy(&message));
                sent.send(message).ok();
                let rejection =
                    SaslAuthenticateResponse::default().with_error_code(ErrorCode::SaslAuthenticationFailed.code());
                wire::encode_response(version, id, rejection.with_error_message(Some(reason.into())))
            }
        };
        stream.write_all(&response.unwrap().to_bytes())?;
    }
}

#[test]
fn oauth_and_iam_sources_are_copied_and_old_formats_are_rejected_at_once() {
    let (oauth, iam) = (format!("127.0.0.1:{}", free_port()), format!("127.0.0.1:{}", free_port()));
    let module = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
    let mut kafka = Kafka::start_with_plugins(&["IamTokens.java"], |port| {
        let plain = format!("PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{}", port + 1);
        let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OAUTH:SASL_PLAINTEXT,IAM:SASL_PLAINTEXT";
        vec![
            format!("listeners={plain},OAUTH://{oauth},IAM://{iam}"),
            format!("listener.security.protocol.map={protocols}"),
            format!("listener.name.oauth.oauthbearer.{module};"),
            format!("listener.name.iam.oauthbearer.{module};"),
            "listener.name.iam.oauthbearer.sasl.server.callback.handler.class=IamTokens".into(),
            "sasl.enabled.mechanisms=OAUTHBEARER".into(),
            format!("connections.max.reauth.ms={}", LOGIN_LIFETIME.as_millis()),
        ]
    });
    let aws = [("AWS_ACCESS_KEY_ID", "dummy"), ("AWS_SECRET_ACCESS_KEY", "dummy"), ("AWS_REGION", "eu-west-1")];
    let broker = aws.iter().fold(launch(), |launch, (name, value)| launch.env(name, value)).start().unwrap();
    let (source, target, folder) = (&kafka.address(), &broker.address(), tempfile::tempdir().unwrap());
    ["ancient", "by-oauth", "by-iam"].iter().for_each(|topic| create_topic(source, topic, 1, &[]));
    ["by-oauth", "by-iam"].iter().for_each(|topic| write(source, topic, &[topic]));
    kafka.kill_and_restart_after(|data| {
        std::fs::write(data.join("ancient-0/00000000000000000000.log"), old_message()).unwrap()
    });
    wait_for_output(source, "topic describe ancient", "\t0\t1\n");
    assert_fails(command(target, &format!("mirror create old --source {source} --topics ancient")), "format v1");
    assert_fails(command(source, "consume ancient --from-beginning"), "magic 1");

    let file = |address: &str, settings: &str| {
        let path = folder.path().join("client.properties");
        std::fs::write(&path, format!("bootstrap.servers={address}\nsecurity.protocol=SASL_PLAINTEXT\n{settings}"))
            .unwrap();
        path.display().to_string()
    };
    let create = |name: &str, file: &str| {
        command(target, &format!("mirror create {name} --source-config {file} --topics {name}"))
    };
    create("by-iam", &file(&iam, "sasl.mechanism=AWS_MSK_IAM")).run();
    assert_fails(create("by-oauth", &file(&oauth, "sasl.mechanism=AWS_MSK_IAM")), "rejects the token");

    let (url, issued) = token_server();
    let by_oauth = |secret: &str| {
        let options = format!(
            "clientId='mirror' clientSecret='{secret}' scope='kafka read' extension_cluster='a' oauth.audience='old'"
        );
        file(
            &oauth,
            &format!("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n{module} {options};"),
        )
    };
    let rejected = assert_fails(create("by-oauth", &by_oauth("wrong-secret")), "the OAuth server gives no token");
    let settings = by_oauth("top-secret");
    create("by-oauth", &settings).run();
    assert!(tidelog(&oauth, &format!("topic list --command-config {settings}")).contains("by-iam"));
    for name in ["by-oauth", "by-iam"] {
        wait_for_copy(target, name);
        assert_eq!(values(target, name), [name]);
    }
    // Each connection is replaced before Kafka would close it.
    let expired = Instant::now() + LOGIN_LIFETIME;
    while issued.recv_timeout(LIMIT).unwrap() < expired {}
    let shown = rejected + &broker.printed();
    assert!(!shown.contains("not available") && !shown.contains("-secret"), "{shown}");
}

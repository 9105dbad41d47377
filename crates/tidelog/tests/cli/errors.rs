//! Messages for a wrong address or wrong arguments.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::Path;

use testkit::process::{Broker, Child};

use crate::support::{LIMIT, TIDELOG, command, fail, failure, finish, nobody, produce, run, start_broker};

#[test]
fn every_command_reports_an_unreachable_broker() {
    let at = &nobody();
    let said = format!("cannot reach {at}: connection refused; is the broker running? start one with `tidelog`");
    for command in [
        &["topic", "list"][..],
        &["topic", "create", "t"],
        &["topic", "describe", "t"],
        &["topic", "delete", "t"],
        &["topic", "alter", "t", "--partitions", "2"],
        &["topic", "delete-records", "t", "--before", "end"],
        &["config", "get", "topic", "t"],
        &["config", "set", "topic", "t", "retention.ms=1"],
        &["group", "list"],
        &["cluster", "info"],
        &["bench", "produce"],
        &["bench", "consume", "--topic", "t"],
        &["consume", "t"],
        &["consume", "t", "--group", "g"],
        &["produce", "t"],
    ] {
        assert_eq!(fail(at, command), said, "{command:?}");
    }
}

#[test]
fn the_settings_of_a_kafka_client_say_where_the_broker_is() {
    let broker = start_broker();
    run(&broker.address(), &["topic", "create", "t"]);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("client.properties").display().to_string();
    let with = |text: String| {
        std::fs::write(&path, text).unwrap();
        let mut list = command("", &["topic", "list", "--command-config", &path]);
        Child::spawn(list.env_remove("TIDELOG_BOOTSTRAP")).unwrap().finish(LIMIT).unwrap()
    };
    let listed = with(format!("bootstrap.servers : {}\r\nkey.serializer=any\r\n", broker.address()));
    assert_eq!(listed.success().unwrap().stdout, "t\t1\t1\n");
    let rejected = failure(with("\nsecurity.protocol=SASL_SSL\n".to_owned()));
    assert_eq!(rejected, "the settings file has no user; add --user");
    let rejected = failure(with("\nsecurity.protocol=TLS\n".to_owned()));
    let allowed = "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
    assert_eq!(rejected, format!("{path}:2: security.protocol = TLS: {allowed}"));
}

/// Returns the address of a server that gives one response and closes the connection, and the client's error message.
fn fail_with_response(response: &'static [u8]) -> (String, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap().to_string();
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.read_exact(&mut [0; 8]).unwrap();
        stream.write_all(response).unwrap();
    });
    let said = fail(&at, &["topic", "list"]);
    server.join().unwrap();
    (at, said)
}

#[test]
fn another_protocol_is_recognized() {
    let (at, said) = fail_with_response(b"HTTP/1.1 400 Bad Request\r\n\r\n");
    assert!(said.starts_with(&format!("{at} does not speak Kafka's protocol")), "{said}");
}

#[test]
fn a_closed_connection_is_not_taken_for_another_protocol() {
    let (at, said) = fail_with_response(b"");
    assert!(said.starts_with(&format!("{at} closed the connection without a response")), "{said}");
    assert!(said.contains("removed from its cluster"), "{said}");
}

#[test]
fn a_misadvertised_address_is_explained() {
    let (at, elsewhere) = (&nobody(), nobody());
    let directory = tempfile::tempdir().unwrap();
    let mut serve = command(at, &["serve", "--http", "off", "--listen", at, "--advertise", &elsewhere, "--data-dir"]);
    let mut broker = Child::spawn(serve.arg(directory.path())).unwrap();
    broker.wait_for_lines("kafka", 1, LIMIT).unwrap();
    run(at, &["topic", "create", "t"]);
    for said in [fail(at, &["consume", "t", "--from-beginning"]), failure(produce(at, &["t"], "x\n"))] {
        let begins = format!("{at} responded, but advertises broker 1 at {elsewhere}");
        assert!(said.starts_with(&begins), "{said}");
        assert!(said.contains("--advertise HOST:PORT") && said.contains("advertised.listeners"), "{said}");
    }
}

#[test]
fn an_unknown_topic_is_reported_with_the_nearest_name() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "greetings"]);
    let said = fail(at, &["consume", "greeting"]);
    let expected = "there is no topic 'greeting'; did you mean 'greetings'? otherwise create it with `tidelog topic \
                    create greeting`";
    assert_eq!(said, expected);
    assert_eq!(run(at, &["topic", "list"]), "greetings\t1\t1\n", "reading makes no topic");
}

#[test]
fn a_setting_may_have_a_unit_and_a_typo_in_its_name_gets_a_suggestion() {
    let broker = start_broker();
    let at = &broker.address();
    let said = fail(at, &["topic", "create", "t", "--set", "retntion.ms=7d"]);
    assert!(said.ends_with("Unknown topic config name: retntion.ms: did you mean retention.ms?"), "{said}");
    run(at, &["topic", "create", "t", "--set", "retention.ms=7d", "--set", "retention.bytes=1GB"]);
    let set = run(at, &["config", "get", "topic", "t"]);
    assert_eq!(set, "retention.bytes\t1000000000\ttopic\nretention.ms\t604800000\ttopic\n");
}

#[test]
fn repair_finds_out_whose_directory_it_is() {
    let mut broker = Broker::launch().binary(Path::new(TIDELOG)).set("node.id", 4).start().unwrap();
    broker.stop().unwrap();
    let dir = broker.data_dir().display().to_string();
    let repaired = finish("", &["repair", "--data-dir", &dir]).success().unwrap_or_else(|err| panic!("{err}"));
    assert_eq!(
        repaired.stderr,
        "no shard is corrupt\n\
         segments were not read: the running broker checks them, and `tidelog cluster status` names any damage\n"
    );
}

#[test]
fn wrong_arguments_are_exit_code_2() {
    for arguments in [
        &["topic", "create"][..],
        &["topic", "create", "t", "--partitions", "0"],
        &["topic", "create", "t", "--set", "retention.ms"],
        &["topic", "alter", "t"],
        &["topic", "delete-records", "t"],
        &["topic", "delete-records", "t", "--before", "someday"],
        &["config", "set", "topic", "t"],
        &["config", "get", "cluster", "t"],
        &["completions", "tcsh"],
        &["topic", "list", "--output", "xml"],
        &["topic", "list", "--bootstrap", "http://localhost"],
        &["topic", "list", "--timeout", "soon"],
        &["user", "add", "*", "--produce", "a"],
        &["user", "add", ""],
        &["user", "remove", "shop", "*"],
        &["consume", "t", "--offset", "1", "--last", "1"],
        &["consume", "t", "--from", "someday"],
        &["consume", "t", "--output", "xml"],
        &["consume", "t", "--format", "%q"],
        &["consume", "t", "--group", "g", "--partition", "0"],
        &["consume"],
        &["bench", "produce", "--connections", "0"],
        &["bench", "produce", "--record-bytes", "0"],
        &["bench", "consume", "--topic", "t", "--records", "7"],
        &["produce", "t", "--whole", "--key-separator", ":"],
        &["produce", "t", "--input", "xml"],
        &["produce", "t", "--compression", "zip"],
        &["produce", "t", "--header", "novalue"],
        &["produce", "t", "--key", "k", "--key-separator", ":"],
    ] {
        let ended = finish("localhost:1", arguments);
        assert_eq!(ended.status.code(), Some(2), "{arguments:?}: {}", ended.stderr);
        assert!(ended.stderr.contains("--help") && ended.stdout.is_empty(), "{arguments:?}: {}", ended.stderr);
    }
}

#[test]
fn an_invalid_setting_of_an_object_store_is_named_and_not_quoted() {
    let at = &nobody();
    let endpoint = format!("http://{at}");
    let valid = [
        ("AWS_ENDPOINT_URL", &*endpoint),
        ("AWS_ACCESS_KEY_ID", "id"),
        ("AWS_SECRET_ACCESS_KEY", "key"),
        ("AZURE_STORAGE_ENDPOINT", &endpoint),
        ("AZURE_STORAGE_ACCOUNT_NAME", "account"),
        ("AZURE_STORAGE_ACCOUNT_KEY", "a2V5"),
        ("GOOGLE_BASE_URL", &endpoint),
        ("GOOGLE_SKIP_SIGNATURE", "true"),
    ];
    let error = |url: &str, variable: &str, value: &str| {
        let mut command = command(at, &["remote", "status", url]);
        command.env_clear().envs(valid).env(variable, value);
        failure(Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap())
    };
    for (url, variable, value) in [
        ("s3://b", "AWS_ENDPOINT_URL", "localhost:1/secret"),
        ("s3://b", "AWS_ENDPOINT_URL", "http://localhost:1/secret "),
        ("s3://b", "AWS_ENDPOINT_URL", "http://localhost:99999/secret"),
        ("s3://b", "AWS_ENDPOINT_URL_S3", "http://bücher.localhost:1/secret"),
        ("s3://b", "AWS_REGION", "secret\r"),
        ("s3://b", "AWS_ACCESS_KEY_ID", "secret\r"),
        ("s3://b", "AWS_SESSION_TOKEN", "secret\n"),
        ("az://b", "AZURE_STORAGE_ENDPOINT", "localhost:1/secret"),
        ("az://b", "AZURE_STORAGE_TOKEN", "secret\n"),
        ("s3://b", "AWS_SERVER_SIDE_ENCRYPTION", "sse:kms"),
        ("s3://b", "AWS_CA_BUNDLE", "/no/such/file"),
        ("s3://b", "HTTPS_PROXY", "ftp://ada:secret@localhost:1"),
        ("az://b", "AZURE_STORAGE_CONNECTION_STRING", "secret"),
        ("gs://b", "GOOGLE_BASE_URL", "localhost:1/secret"),
        ("gs://b", "GOOGLE_APPLICATION_CREDENTIALS", r#"{"private_key":"secret"}"#),
        ("gs://b", "GOOGLE_SERVICE_ACCOUNT_KEY", r#""secret""#),
    ] {
        let error = error(url, variable, value);
        assert!(error.contains(variable) && !error.contains("secret"), "{error}");
    }
    assert!(error("s3://a b", "AWS_REGION", "region").contains("the bucket's name has a space"));
    for url in ["s3://ada:secret@b/prefix", "az://b/prefix?sig=secret"] {
        let error = error(url, "AWS_REGION", "region");
        assert!(error.contains("belong in the environment") && !error.contains("secret"), "{error}");
    }
    for (key, cause) in
        [(r#"{"gcs_base_url":"a b"}"#, "gcs_base_url"), (r#"{"type":"external_account"}"#, "not supported")]
    {
        let mut command = command(at, &["remote", "status", "gs://b"]);
        command.env_clear().env("GOOGLE_SERVICE_ACCOUNT_KEY", key); // neither is complete, so nothing can be sent
        assert!(failure(Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap()).contains(cause));
    }
}

#[test]
fn an_aws_profile_that_cannot_be_used_is_an_error() {
    let (at, home) = (&nobody(), tempfile::tempdir().unwrap());
    let profiles = "[profile sso]\nsso_session = a\n[profile role]\nrole_arn = a\nsource_profile = half\n\
                    [profile process]\ncredential_process = a\n[profile half]\naws_access_key_id = a\n";
    std::fs::create_dir(home.path().join(".aws")).unwrap();
    std::fs::write(home.path().join(".aws/config"), profiles).unwrap();
    for (profile, cause) in [
        ("sso", "uses sso_session"),
        ("role", "uses role_arn"),
        ("process", "uses credential_process"),
        ("half", "has no aws_secret_access_key"),
        ("misspelt", "no such profile"),
    ] {
        let mut command = command(at, &["remote", "status", "s3://b"]);
        command.env_clear().env("HOME", home.path()).env("AWS_PROFILE", profile);
        command.envs(["AWS_ENDPOINT_URL", "AWS_METADATA_ENDPOINT"].map(|name| (name, format!("http://{at}"))));
        let error = failure(Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap());
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_broker_with_an_invalid_key_of_its_object_store_says_so() {
    let (at, directory) = (&nobody(), tempfile::tempdir().unwrap());
    let mut serve = command(at, &["serve", "--listen", at, "--http", "off", "--set", "remote.storage.url=az://b"]);
    serve.current_dir(&directory).env_clear().env("AZURE_STORAGE_ENDPOINT", format!("http://{at}"));
    serve.env("AZURE_STORAGE_ACCOUNT_NAME", "account").env("AZURE_STORAGE_ACCOUNT_KEY", "not base64!");
    let finished = Child::spawn(&mut serve).unwrap().finish(LIMIT).unwrap();
    assert_eq!(finished.status.code(), Some(1), "{}", finished.stderr);
    assert!(finished.stderr.contains("cannot use remote.storage.url=az://b"), "{}", finished.stderr);
}

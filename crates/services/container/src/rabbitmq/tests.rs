//! The translation of RabbitMQ's configuration. `tests/packages` runs the image itself.

use serde_json::{Value, json};

use crate::tests::{load_in, root_with};

/// Returns the ports for AMQP and HTTP, the super users, and the definitions of a first start.
fn load(variables: &[&str], files: &[(&str, &str)]) -> Result<([String; 3], Vec<Value>), String> {
    let (config, container) = load_in(root_with(files).path(), variables)?;
    let files = container.rabbitmq.ok_or("not for RabbitMQ")?.initial.files(false);
    let settings = ["amqp.plaintext", "http", "super.users"].map(|name| config.value(name).unwrap().to_owned());
    Ok((settings, files.into_iter().map(|(_, file)| file).collect()))
}

fn conf(text: &str) -> Result<([String; 3], Vec<Value>), String> {
    load(&["SECRET=p#w"], &[("etc/rabbitmq/rabbitmq.conf", text), ("etc/rabbitmq/conf.d/.of-image", "")])
}

#[test]
fn only_the_variables_of_a_server_turn_it_on() {
    for variables in [
        &["RABBITMQ_HOST=mq", "RABBITMQ_PORT=tcp://10.0.0.1:5672"][..],
        &["RABBITMQ_DEFAULT_USER=a", "KAFKA_LISTENERS=PLAINTEXT://:9092"],
        &["RABBITMQ_DEFAULT_USER=a", "TIDELOG_RABBITMQ=false"],
    ] {
        assert_eq!(load(variables, &[]).unwrap_err(), "not for RabbitMQ");
    }
    let (settings, files) = load(&["TIDELOG_RABBITMQ=true"], &[]).unwrap();
    assert_eq!(settings, [":5672", ":15672", "User:tidelog-node-1"]);
    assert_eq!(files[1]["users"], json!([{ "name": "guest", "password": "guest", "tags": ["administrator"] }]));
}

#[test]
fn both_syntaxes_and_the_variables_give_the_same() {
    let text = "# ports\r\nlisteners.tcp.default = 127.0.0.1:5673 # here\nmanagement.tcp.port=80\ndefault_user = 'a#'\n\
                default_pass = $(SECRET)\ndefault_vhost = shop";
    let terms = r#"% ports
        [{rabbit, [{tcp_listeners, [{"127.0.0.1", 5673}]}, {loopback_users, []}, {default_user, <<"a#">>},
                   {default_pass, <<"p#w">>}, {default_vhost, <<"shop">>}]},
         {rabbitmq_management, [{listener, [{port, 80}]}]}]."#;
    let variables = [
        "RABBITMQ_DEFAULT_USER=a#",
        "RABBITMQ_DEFAULT_PASS_FILE=/secret",
        "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
        "RABBITMQ_NODE_PORT=5673",
        r#"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+P 9 -rabbit default_vhost <<"shop">> -rabbitmq_management tcp_config [{port,80}] +S 1"#,
    ];
    let (settings, files) = conf(text).unwrap();
    assert_eq!(settings, ["127.0.0.1:5673", ":80", "User:tidelog-node-1;User:a#"]);
    assert_eq!(
        (&files[1]["users"][0]["password"], &files[1]["permissions"][0]["vhost"]),
        (&json!("p#w"), &json!("shop"))
    );
    assert_eq!(load(&[], &[("etc/rabbitmq/advanced.config", terms)]), conf(text));
    assert_eq!(load(&variables, &[("secret", "p#w\n")]), conf(text));
}

#[test]
fn definitions_with_users_replace_the_default_user() {
    let files =
        [("etc/rabbitmq/conf.d/1.conf", "load_definitions = /all"), ("all/a.json", r#"{"users": [{"name": "shop"}]}"#)];
    let (settings, files) = load(&["RABBITMQ_DEFAULT_USER=guest"], &files).unwrap();
    assert_eq!((&*settings[2], files.len(), &files[1]["users"][0]["name"]), ("User:tidelog-node-1", 2, &json!("shop")));
}

#[test]
fn any_definitions_replace_guest_and_the_default_queue_type_is_a_setting() {
    let files = [("etc/rabbitmq/rabbitmq.conf", "load_definitions = /a\ndefault_queue_type = quorum"), ("a", "{}")];
    assert_eq!(load(&[], &files).unwrap().1.len(), 2);
    let (config, _) = load_in(root_with(&files).path(), &[]).unwrap();
    assert_eq!(config.value("amqp.default.queue.type"), Some("quorum"));
}

#[test]
fn a_default_user_with_limits_is_no_super_user() {
    for limit in ["default_permissions.write = ^a", "default_user_tags.administrator = false"] {
        assert_eq!(conf(&format!("default_pass = a\n{limit}")).unwrap().0[2], "User:tidelog-node-1");
    }
}

#[test]
fn a_protection_that_is_lacking_stops_the_start() {
    for (text, reason) in [
        ("auth_backends.1 = ldap", "auth_backends.1"),
        ("auth_mechanisms.1 = EXTERNAL", "auth_mechanisms.1"),
        ("loopback_users.guest = true", "loopback_users.guest"),
        ("loopback_users.later = true", "loopback_users.later"),
        ("default_pass = encrypted:abc", "can't decrypt default_pass"),
        ("management.ssl.port = 15671", "management.ssl.port"),
        ("cluster_formation.peer_discovery_backend = k8s", "cluster_formation"),
        ("listeners.ssl.default = 5671", "needs a certificate"),
        ("load_definitions = /missing.json", "no definitions at /missing.json"),
        ("default_pass = $(MISSING)", "MISSING is not set"),
    ] {
        assert!(conf(text).unwrap_err().contains(reason), "{text}");
    }
    conf("auth_backends.1 = internal\nloopback_users.guest = true\ndefault_user = a\nheartbeat = 5").unwrap();
    let error = load(&[], &[("etc/rabbitmq/rabbitmq.config", r#"[{rabbit, [{loopback_users, [<<"guest">>]}]}]."#)]);
    assert!(error.unwrap_err().contains("loopback_users.guest"));
    let hides_the_images_default = load(&[], &[("etc/rabbitmq/rabbitmq.conf", "")]);
    assert!(hides_the_images_default.unwrap_err().contains("loopback_users.guest"));
}

//! Compose files for RabbitMQ's image, with only the image replaced.

use support::{LIMIT, Program};
use testkit::process::require;

use crate::engine::{Engine, Service};
use crate::image::Image;

const READY: &str = "Server startup complete";

/// The hash is that of `secret`, from `rabbitmqctl hash_password`.
const DEFINITIONS: &str = r#"{
  "vhosts": [{"name": "shop"}],
  "users": [{"name": "app", "password_hash": "uePEihgl4+cB2qV97TIAe6Q59gXqb9Fyos0l/ORO4kJ0PV6H", "tags": ""}],
  "permissions": [{"user": "app", "vhost": "shop", "configure": "", "write": ".*", "read": "^orders$"}],
  "queues": [{"name": "orders", "vhost": "shop", "durable": true, "arguments": {"x-ha-mode": "all"}}]
}"#;

fn service(name: &str, environment: &str, files: &[(&'static str, &str)]) -> Service {
    let files = files.iter().map(|(path, text)| (*path, (*text).to_owned())).collect();
    let volume = Some("/var/lib/rabbitmq");
    Service { name: name.to_owned(), environment: environment.to_owned(), volume, files, ..Service::default() }
}

/// Runs statements with a channel `ch`. Returns what they print, or the error.
fn pika(url: &str, statements: &str) -> String {
    let script = format!(
        "import pika, ssl, sys\np = pika.URLParameters(sys.argv[1])\n\
         if p.ssl_options: p.ssl_options = pika.SSLOptions(ssl._create_unverified_context())\n\
         ch = pika.BlockingConnection(p).channel()\nch.confirm_delivery()\n{statements}"
    );
    let finished = Program::new(require::tool("python").join("bin/python")).args(["-c", &script, url]).finish();
    if finished.status.success() { finished.stdout } else { finished.stderr }
}

#[test]
fn the_default_user_has_its_password_and_keeps_its_messages() {
    Engine::test("rabbitmq::the_default_user_has_its_password_and_keeps_its_messages", &["mq"], |engine| {
        let mq =
            service("mq", "RABBITMQ_DEFAULT_USER=app RABBITMQ_DEFAULT_PASS=secret RABBITMQ_DEFAULT_VHOST=shop", &[]);
        let mut container = engine.start(&Image::minimal(), &mq);
        container.wait_for(READY);
        engine.publish(5672, "mq", 5672);
        engine.publish(15672, "mq", 15672);
        let url = "amqp://app:secret@localhost/shop";
        assert_eq!(pika(url, "ch.queue_declare('q', durable=True); ch.basic_publish('', 'q', 'kept')"), "");
        assert!(pika("amqp://app:wrong@localhost/shop", "").contains("(403)"));
        assert!(pika("amqp://guest:guest@localhost/shop", "").contains("(403)"));
        assert!(pika("amqp://app:secret@localhost/shpo", "").contains("vhost shpo not found"));
        let whoami =
            Program::new("curl").args(["-fsS", "-H", "Host: mq", "http://app:secret@localhost:15672/api/whoami"]);
        assert!(whoami.run().contains("administrator"));
        assert!(!container.process.printed().contains("secret"), "{}", container.process.printed());
        container.stop();

        let mut recreated = engine.start(&Image::minimal(), &mq);
        recreated.wait_for(READY);
        assert_eq!(pika(url, "print(ch.basic_get('q')[2].decode())"), "kept\n");
    });
}

#[test]
fn definitions_are_loaded_and_the_stand_ins_work() {
    Engine::test("rabbitmq::definitions_are_loaded_and_the_stand_ins_work", &["mq"], |engine| {
        let create = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=mq -addext basicConstraints=CA:FALSE";
        let certificate = Program::new("openssl").args(create.split(' ')).run();
        let conf = "load_definitions = /opt/all.json\nheartbeat = 5\ndefault_queue_type = quorum\n\
                    listeners.ssl.default = 5671\nssl_options.certfile = /mq.pem";
        let files = [("/etc/rabbitmq/rabbitmq.conf", conf), ("/opt/all.json", DEFINITIONS), ("/mq.pem", &certificate)];
        let mut container = engine.start(&Image::rabbitmq(), &service("mq", "", &files));
        container.wait_for(READY);
        for check in
            ["-q ping", "check_running", "check_port_connectivity", "check_local_alarms", "check_port_listener 5671"]
        {
            container.exec(&format!("rabbitmq-diagnostics {check}")).run();
        }
        assert!(!container.exec("rabbitmq-diagnostics check_port_listener 1883").finish().status.success());
        container.exec("rabbitmqctl await_startup && rabbitmqctl status").run();
        let log = container.process.printed();
        assert!(log.contains("started TLS (SSL) listener on [::]:5671"), "{log}");
        assert!(log.contains("have no effect: heartbeat") && log.contains("x-ha-mode"), "{log}");
        assert_eq!(container.exec("stat -c %u /var/lib/rabbitmq/mnesia/tidelog/tidelog.meta").run(), "999\n");

        engine.publish(5672, "mq", 5672);
        engine.publish(5671, "mq", 5671);
        assert!(pika("amqp://guest:guest@localhost/shop", "").contains("(403)"));
        assert_eq!(pika("amqp://app:secret@localhost/shop", "ch.basic_publish('', 'orders', 'a')"), "");
        assert_eq!(pika("amqps://app:secret@localhost/shop", "print(ch.basic_get('orders')[2].decode())"), "a\n");

        let script = r#"set -e; rabbitmqctl add_vhost new; rabbitmqctl add_user 'a"b' c; rabbitmqctl set_user_tags 'a"b' monitoring
            rabbitmqctl set_permissions -p new 'a"b' '^q\.' '.*' '.*'; rabbitmqctl set_policy -p new one ^q '{"max-length": 1}'"#;
        container.exec(script).run();
        let statements = "ch.queue_declare('q.1', durable=True); [ch.basic_publish('', 'q.1', it) for it in 'ab']; print(ch.basic_get('q.1')[2])";
        for mistake in
            ["add_user app other", "delete_user tidelog-node-1", "change_password ap other", "set_permissions ap a a a"]
        {
            assert!(!container.exec(&format!("rabbitmqctl {mistake}")).finish().status.success(), "{mistake}");
        }
        assert_eq!(pika("amqp://a%22b:c@localhost/new", statements), "b'b'\n");
        for (command, expected) in [
            ("-q list_queues -p new name type policy", "name\ttype\tpolicy\nq.1\tquorum\tone\n"),
            ("-s list_queues -p shop name", "orders\n"),
            ("list_queues --formatter json -p shop name", "[{\"name\":\"orders\"}]\n"),
            ("list_vhosts --no-table-headers", "Listing vhosts ...\n/\nnew\nshop\n"),
            ("-s list_user_permissions app", "shop\t\t.*\t^orders$\n"),
        ] {
            assert_eq!(container.exec(&format!("rabbitmqctl {command}")).run(), expected, "{command}");
        }
        let script = r#"set -e; rabbitmq-plugins is_enabled rabbitmq_management; rabbitmq-plugins is_enabled rabbitmq_mqtt && exit 1
            admin() { rabbitmqadmin -q -u 'a"b' --password=c -V new "$@" >/dev/null; }
            admin declare exchange name=q.x type=fanout
            admin queues declare --name q.2 --durable true --arguments '{"x-max-length": 5}'
            admin declare binding source=q.x destination=q.2 routing_key=a=b
            echo '{"queues": [{"name": "q.4"}]}' >/tmp/more; admin import /tmp/more; rabbitmqctl list_queues -p new | grep -q q.4
            rabbitmqadmin -V new declare queue name=q.3 && exit 1
            rabbitmqctl -s list_bindings -p new; rabbitmqctl -s list_queues -p new name arguments | grep q.2"#;
        let listed = container.exec(script).run();
        assert!(
            listed.starts_with("q.x\texchange\tq.2\tqueue\ta=b\t[]\nq.2\t{") && listed.contains("length\":5"),
            "{listed}"
        );
        assert!(container.exec("rabbitmqctl list_queues memory").finish().stderr.contains("no column memory"));
        engine.publish(15672, "mq", 15672);
        let import = ["-sS", "-H", "Content-Type: application/json", "-d", r#"{"vhosts": [{"name": "more"}]}"#];
        let refused =
            Program::new("curl").args(import).args(["http://app:secret@localhost:15672/api/definitions"]).run();
        assert!(refused.contains("not_authorised") && refused.contains("'more' is new"), "{refused}");
        container.stop();

        let edited = DEFINITIONS.replace("x-ha-mode\": \"all\"", "x-max-length\": 1");
        let mut recreated =
            engine.start(&Image::rabbitmq(), &service("mq", "", &[files[0], (files[1].0, &edited), files[2]]));
        recreated.wait_for("inequivalent arg 'x-max-length'");
        recreated.wait_for(READY);
    });
}

#[test]
fn guest_exists_without_any_setting_until_it_is_deleted() {
    Engine::test("rabbitmq::guest_exists_without_any_setting_until_it_is_deleted", &["mq"], |engine| {
        let script = "rabbitmq-server -detached; rabbitmqctl await_startup; rabbitmqctl stop; echo stopped; exec rabbitmq-server";
        let command = ["sh", "-ec", script].map(str::to_owned).into();
        let mut container = engine.start(&Image::rabbitmq(), &Service { command, ..service("mq", "", &[]) });
        for line in ["stopped", "has the password that everybody knows", READY] {
            container.wait_for(line);
        }
        engine.publish(5672, "mq", 5672);
        assert_eq!(pika("amqp://guest:guest@localhost", "ch.queue_declare('q')"), "");
        engine.publish(15672, "mq", 15672);
        let file = r#"{"vhosts": [{"name": "new"}], "queues": [{"name": "q", "vhost": "new", "durable": true}]}"#;
        let import = ["-fsS", "-H", "Content-Type: application/json", "-d", file];
        Program::new("curl").args(import).args(["http://guest:guest@localhost:15672/api/definitions"]).run();
        assert_eq!(pika("amqp://guest:guest@localhost/new", "ch.basic_get('q')"), "");
        container.exec("! rabbitmqctl change_password tidelog-node-1 other && rabbitmqctl list_users").run();
        container.stop();
        let conf = [("/etc/rabbitmq/rabbitmq.conf", "loopback_users.guest = true\ndefault_user = a\ndefault_pass = b")];
        let mut refused = engine.start(&Image::rabbitmq(), &service("mq", "", &conf));
        refused.wait_for("the volume has that user");
        assert!(!refused.process.wait(LIMIT).unwrap().success());
        let mut container = engine.start(&Image::rabbitmq(), &service("mq", "", &[]));
        container.wait_for(READY);
        container.exec("rabbitmqctl add_user app secret && rabbitmqctl delete_user guest").run();
        container.stop();
        let mut recreated = engine.start(&Image::rabbitmq(), &service("mq", "", &[]));
        recreated.wait_for(READY);
        assert!(pika("amqp://guest:guest@localhost", "").contains("(403)"));
    });
}

#[test]
fn definitions_that_cannot_be_imported_stop_the_start() {
    Engine::test("rabbitmq::definitions_that_cannot_be_imported_stop_the_start", &["mq"], |engine| {
        let definitions = DEFINITIONS.replace("^orders$", "[a-z]+");
        let files = [("/etc/rabbitmq/conf.d/1.conf", "load_definitions = /all.json"), ("/all.json", &definitions)];
        let mut container = engine.start(&Image::rabbitmq(), &service("mq", "", &files));
        container.wait_for("ACLs can't express the read permission '[a-z]+' of the user 'app'");
        assert!(!container.process.wait(LIMIT).unwrap().success());
    });
}

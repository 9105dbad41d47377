//! Debezium copies the changes of a PostgreSQL table exactly once, while Connect's worker and the broker are killed.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};

use rdkafka::consumer::Consumer;
use rdkafka::message::OwnedMessage;
use rdkafka::{Message, Offset};
use serde_json::Value;
use support::librdkafka::{create_topic, read_messages, reader};
use support::{LIMIT, Program};
use testkit::process::{Broker, Child, require};

use crate::connect::Worker;

/// The topic that Debezium names for the table.
const TOPIC: &str = "shop.public.orders";

/// The table, and its publication for Debezium.
const SET_UP: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, state int);
    CREATE TABLE closed (at timestamptz);
    CREATE PUBLICATION changes FOR TABLE orders;
";

/// Inserts, updates and deletes rows, some at a time, until the shop is closed. Every third row stays. The last one is
/// row 0.
const TRADE: &str = "
    DO $$ DECLARE n int := 1; BEGIN
        WHILE NOT EXISTS (SELECT FROM closed) LOOP
            INSERT INTO orders VALUES (n, 1);
            UPDATE orders SET state = 2 WHERE id = n - 5;
            DELETE FROM orders WHERE id = n - 10 AND id % 3 > 0;
            COMMIT;
            PERFORM pg_sleep(0.002);
            n := n + 1;
        END LOOP;
        INSERT INTO orders VALUES (0, 1);
    END $$
";

/// A PostgreSQL server. Its data is in a temporary directory.
struct Postgres {
    address: String,
    _server: Child,
    _directory: tempfile::TempDir,
}

impl Postgres {
    /// Starts a server on an IP address that no other server uses.
    #[track_caller]
    fn start(address: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let command = |program: &str| {
            let program = require::program(program);
            let mut command = Command::new(&program);
            // PostgreSQL refuses to run as root. In a user namespace it sees another user, and can still read root's files.
            if rustix::process::geteuid().is_root() {
                require::namespaces();
                command = Command::new("unshare");
                command.args(["--map-user=65534", "--map-group=65534"]).arg(program);
            }
            command.current_dir(directory.path()).stdin(Stdio::null()).arg("-D").arg(&data);
            command
        };
        let options = ["--no-sync", "--auth=trust", "--username=postgres", "--locale=C", "--encoding=UTF8"];
        Child::spawn(command("initdb").args(options)).unwrap().finish(LIMIT).unwrap().success().unwrap();
        let listen = format!("listen_addresses={address}");
        let settings = [&listen, "unix_socket_directories=", "wal_level=logical", "fsync=off"];
        let mut server = command("postgres");
        server.args(settings.iter().flat_map(|setting| ["-c", setting]));
        let mut server = Child::spawn(&mut server).unwrap();
        let ready = server.wait_for_lines("ready to accept connections", 1, LIMIT);
        ready.unwrap_or_else(|error| panic!("{error}"));
        Self { address: address.to_owned(), _server: server, _directory: directory }
    }

    /// Returns a program that executes SQL, and prints rows like `1|2`.
    fn sql(&self, sql: &str) -> Program {
        let options = ["--username=postgres", "--no-align", "--tuples-only", "--quiet", "--set=ON_ERROR_STOP=1"];
        Program::new("psql").args(["--host", &self.address]).args(options).args(["--command", sql])
    }
}

/// Returns the committed changes from the beginning, as many as are there and some more.
#[track_caller]
fn changes_and_more(broker: &Broker) -> Vec<OwnedMessage> {
    let reader = reader(&broker.address(), TOPIC, 0, Offset::Beginning, &[("isolation.level", "read_committed")]);
    let (_, end) = reader.fetch_watermarks(TOPIC, 0, LIMIT).unwrap();
    let mut changes = read_messages(&reader, 1);
    while changes.last().unwrap().offset() < end + 300 {
        changes.extend(read_messages(&reader, 1));
    }
    changes
}

#[test]
fn debezium_copies_each_change_of_a_table_once_while_the_worker_and_the_broker_are_killed() {
    let mut broker = Broker::launch().set("group.initial.rebalance.delay.ms", 0).start().unwrap();
    create_topic(&broker.address(), TOPIC, 1, &[]);
    let folder = tempfile::tempdir().unwrap();
    let mut worker = Worker::start(&broker, folder.path());
    let address = broker.address();
    let postgres = Postgres::start(address.split(':').next().unwrap());
    postgres.sql(SET_UP).run();
    // The slot keeps all changes from here on, until Debezium has copied them.
    postgres.sql("SELECT pg_create_logical_replication_slot('changes', 'pgoutput')").run();
    let trade = postgres.sql(TRADE).spawn();

    let json = r#""org.apache.kafka.connect.json.JsonConverter""#;
    let address = &postgres.address;
    worker.create(
        "orders",
        &format!(
            r#"{{"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "exactly.once.support": "required",
            "database.hostname": "{address}", "database.user": "postgres", "database.dbname": "postgres",
            "plugin.name": "pgoutput", "slot.name": "changes", "publication.name": "changes", "snapshot.mode": "no_data",
            "topic.prefix": "shop", "table.include.list": "public.orders", "tombstones.on.delete": false,
            "value.converter": {json}, "value.converter.schemas.enable": false}}"#
        ),
    );
    changes_and_more(&broker);
    worker.kill(&broker, "orders");
    let _worker = Worker::start(&broker, folder.path());
    changes_and_more(&broker);
    broker.kill().unwrap();
    broker.restart().unwrap();
    changes_and_more(&broker);
    postgres.sql("INSERT INTO closed VALUES (now())").run();
    trade.finish(LIMIT).unwrap().success().unwrap();

    let reader = reader(&broker.address(), TOPIC, 0, Offset::Beginning, &[("isolation.level", "read_committed")]);
    let mut orders: BTreeMap<i64, (String, Value)> = BTreeMap::new();
    while !orders.contains_key(&0) {
        let change: Value = serde_json::from_slice(read_messages(&reader, 1)[0].payload().unwrap()).unwrap();
        let row = if change["op"] == "d" { &change["before"] } else { &change["after"] };
        let (operations, state) = orders.entry(row["id"].as_i64().unwrap()).or_default();
        *operations += change["op"].as_str().unwrap();
        *state = change["after"]["state"].clone();
    }
    for (id, (operations, _)) in &orders {
        assert!("cud".starts_with(operations.as_str()), "row {id}: {operations}");
    }
    let rows = orders.iter().filter(|(_, (_, state))| !state.is_null());
    let rows: String = rows.map(|(id, (_, state))| format!("{id}|{state}\n")).collect();
    assert_eq!(rows, postgres.sql("SELECT * FROM orders ORDER BY id").run());
}

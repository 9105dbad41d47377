//! The import of schemas through another registry's REST API.

use crate::common::*;

fn register(address: &str, subject: &str, field: &str) -> String {
    let schema = format!(r#"{{"type":"record","name":"R","fields":[{{"name":"{field}","type":"int","default":0}}]}}"#);
    command(address, &format!("schema register {subject} /dev/stdin --type avro")).input(schema).run()
}

#[test]
fn schemas_keep_their_ids_and_a_taken_id_stops_the_import() {
    let mut registry = launch().http(Some("127.0.0.1:0")).start().unwrap();
    let (target, other) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target, other) = (&registry.address(), &target.address(), &other.address());
    let url = registry.url("http").unwrap();
    for (subject, field) in [("b/value", "a"), ("a-value", "b"), ("b/value", "c"), (":.team:x", "d")] {
        register(source, subject, field);
    }
    tidelog(source, "schema delete b/value --version 1");
    let json = "Content-Type: application/json";
    let level = ["-sfX", "PUT", "-H", json, "-d", r#"{"compatibility":"NONE"}"#, &format!("{url}/config/a-value")];
    support::Program::new("curl").args(level).run();

    let import = format!("schema import --from {url}");
    assert_eq!(tidelog(target, &format!("{import} --dry-run")), "would import 4 of 4 versions\n");
    assert_eq!(tidelog(target, &import), "imported 4 of 4 versions\n");
    register(source, "a-value", "e");
    assert_eq!(tidelog(target, &import), "imported 1 of 5 versions\n");
    for arguments in ["schema list --deleted", "schema show --id 1", "schema show :.team:x"] {
        assert_eq!(tidelog(target, arguments), tidelog(source, arguments));
    }
    assert!(register(target, "new", "f").ends_with("has the id 5\n"));

    register(other, "local", "z");
    assert_fails(command(other, &import), "the id 1 of b/value stands for another schema here");
    assert_eq!(tidelog(other, "schema list").lines().count(), 1);
}

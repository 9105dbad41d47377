//! Passwords and sessions.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use console::Access;
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use record::BatchBuilder;
use security::{Acl, Operation, Pattern, Permission, ResourceType};

use crate::support::Site;

async fn site(access: Access) -> Site {
    let site = Site::start_with("SASL_PLAINTEXT", access).await;
    site.client.set_password("shop", "first").await.unwrap();
    site
}

/// Returns an ACL for the schemas. Once they have one, other users need their own.
fn only_for_others() -> Acl {
    Acl {
        resource: ResourceType::Topic,
        name: "_schemas".to_owned(),
        pattern: Pattern::Literal,
        principal: "User:other".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

fn write_as(credentials: impl AsRef<[u8]>) -> String {
    format!("POST /topics/t/records\nauthorization: basic {}", STANDARD.encode(credentials))
}

#[tokio::test]
async fn a_changed_password_and_its_sessions_end_immediately() {
    let site = site(Access::default()).await;
    let login = site.send(0, "POST /login", "user=shop&password=first").await;
    let cookie = login.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let by_cookie = format!("POST /topics/t/records\ncookie: {cookie}");
    assert_eq!(site.request(&write_as("shop:first"), "a").await.0, 200);
    assert_eq!(site.request(&by_cookie, "a").await.0, 200, "other changes of the cluster end no session");

    site.client.set_password("shop", "zwölf").await.unwrap();
    assert_eq!(site.request(&write_as("shop:first"), "a").await.0, 401);
    assert_eq!(site.request(&by_cookie, "a").await.0, 401);
    assert_eq!(site.request(&write_as("shop:zwölf"), "a").await.0, 200);
    assert_eq!(site.request(&write_as(b"shop:zw\xf6lf"), "a").await.0, 200, "ISO 8859-1");
}

#[tokio::test]
async fn every_401_has_a_challenge_and_no_body_is_read_without_a_login() {
    let site = site(Access::default()).await;
    let wrong = write_as("shop:wrong");
    for head in ["GET /subjects", "POST /topics/t", "POST /topics/t/records\nauthorization: Bearer x", &wrong] {
        let endless = axum::body::Body::from_stream(futures::stream::pending::<std::io::Result<String>>());
        let response = site.send(0, head, endless).await;
        assert_eq!(response.status(), 401, "{head}");
        assert!(response.headers()["www-authenticate"].as_bytes().starts_with(b"Basic realm="), "{head}");
    }
    let in_browser = site.send(0, "GET /topics/t/records\nsec-fetch-site: same-origin", "").await;
    assert!(in_browser.headers()["www-authenticate"].as_bytes().starts_with(b"Cookie"), "no password dialog");
}

#[tokio::test]
async fn a_client_with_a_stale_password_locks_no_user_out() {
    let site = site(Access::default()).await;
    let (stale, right) = (write_as("shop:stale"), write_as("shop:first"));
    let heads = [&stale, &right].into_iter().flat_map(|head| [head; 300]);
    let statuses = join_all(heads.map(async |head| site.request(head, "a").await.0)).await;
    assert_eq!(statuses, [[401; 300], [200; 300]].concat());
}

#[tokio::test]
async fn a_session_survives_a_flood_of_wrong_passwords() {
    let site = site(Access::default()).await;
    assert_eq!(site.request(&write_as("shop:first"), "a").await.0, 200);
    site.client.add_partitions("t", 2).await.unwrap(); // the session's password is verified again
    let heads = (0..300).map(|guess| write_as(format!("shop:{guess}"))).chain([write_as("shop:first")]);
    let mut requests: FuturesUnordered<_> =
        heads.enumerate().map(async |(number, head)| (number, site.request(&head, "a").await.0)).collect();
    while let Some((number, status)) = requests.next().await {
        if number == 300 {
            return assert_eq!(status, 200);
        }
    }
}

#[tokio::test]
async fn passwords_from_other_machines_need_https() {
    let public = Access { is_public: true, ..Access::default() };
    let remote = format!("{}\nhost: 192.0.2.1:9644", write_as("shop:first"));
    let strict = site(public.clone()).await;
    let (status, reason) = strict.request(&remote, "a").await;
    assert!(status == 403 && reason.contains("http.tls.enable"), "{status} {reason}");
    assert_eq!(strict.request(&write_as("shop:first"), "a").await.0, 200, "through localhost");
    assert_eq!(strict.request(&format!("{remote}\nx-forwarded-proto: https"), "a").await.0, 200);
    let trusting = site(Access { allows_plaintext_login: true, ..public }).await;
    assert_eq!(trusting.request(&remote, "a").await.0, 200);
}

#[tokio::test]
async fn a_schema_in_memory_is_not_shown_after_its_deletion_or_without_permission() {
    let site = site(Access::default()).await;
    let request = async |request: &str, body: &str| {
        site.request(&format!("{request}\nauthorization: Basic {}", STANDARD.encode("shop:first")), body).await.0
    };
    for (subject, id) in [("int", 1), ("long", 2)] {
        assert_eq!(
            request(&format!("POST /subjects/{subject}/versions"), &format!(r#"{{"schema":"\"{subject}\""}}"#)).await,
            200
        );
        assert_eq!(request(&format!("GET /schemas/ids/{id}"), "").await, 200);
    }
    request("DELETE /subjects/int", "").await;
    request("DELETE /subjects/int?permanent=true", "").await;
    assert_eq!(request("GET /schemas/ids/1", "").await, 404);
    let may_describe = Acl { principal: "User:shop".to_owned(), operation: Operation::Describe, ..only_for_others() };
    site.client.add_acls(&[only_for_others(), may_describe]).await.unwrap();
    assert_eq!(request("GET /topics/_schemas/records", "").await, 403);
    assert_eq!(request("GET /schemas/ids/2", "").await, 403);
}

#[tokio::test]
async fn a_download_needs_the_schemas_only_for_the_part_that_its_filter_reads() {
    let site = site(Access::default()).await;
    site.client.add_acls(&[only_for_others()]).await.unwrap();
    // A number begins with zeros, like a schema id.
    let batch = BatchBuilder::new().record(0, Some(&(1_i64 << 24).to_be_bytes()), Some(b"paid"));
    site.client.append(&site.create_topic("numbers", 1).await, 0, batch.build().unwrap()).await.unwrap();
    let login = site.send(0, "POST /login", "user=shop&password=first").await;
    let cookie = login.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let download = |query| format!("GET /topics/numbers/download?{query}\ncookie: {cookie}");

    let (status, lines) = site.request(&download("value=paid"), "").await;
    assert_eq!((status, lines.lines().count()), (200, 1));
    assert_eq!(site.request(&download("key=7"), "").await.0, 403);
}

#[tokio::test]
async fn a_count_needs_no_permission_for_schemas() {
    let site = site(Access::default()).await;
    site.create_topic("_schemas", 1).await;
    site.client.add_acls(&[only_for_others()]).await.unwrap();
    let topic = site.create_topic("t", 1).await;
    let login = format!("authorization: basic {}", STANDARD.encode("shop:first"));
    let download =
        async |query: &str| site.request(&format!("GET /topics/t/download?find=7{query}\n{login}"), "").await.0;
    // The second number begins like a value with the schema id 1.
    for (count, status) in [(7_i64, 200), (1 << 24, 403)] {
        let mut batch = BatchBuilder::new();
        batch.push(1000, None, Some(&count.to_be_bytes()), &[]);
        site.client.append(&topic, 0, batch.build().unwrap()).await.unwrap();
        assert_eq!([download("").await, download("&value_as=int64").await], [status, 200]);
    }
}

#[tokio::test]
async fn an_allowed_origin_uses_only_records_and_only_with_its_own_login() {
    const SHOP: &str = "https://shop.example";
    let site = site(Access { allowed_origins: vec![SHOP.to_owned()], ..Access::default() }).await;
    let send = async |head: &str, origin: &str| {
        let response = site.send(0, &format!("{head}\norigin: {origin}"), "a").await;
        (
            response.status().as_u16(),
            response.headers().get("access-control-allow-origin").is_some_and(|it| it == origin),
        )
    };
    let login = site.send(0, "POST /login", "user=shop&password=first").await;
    let cookie = login.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let write = write_as("shop:first");
    let instead = |request: &str| write.replace("POST /topics/t/records", request);
    for (head, origin, expected) in [
        ("OPTIONS /topics/t/records", SHOP, (204, true)),
        (&write, SHOP, (200, true)),
        (&instead("GET /topics/t/records"), SHOP, (200, true)),
        (&format!("POST /topics/t/records\ncookie: {cookie}"), SHOP, (401, true)),
        (&write, "https://shop.example.evil", (403, false)),
        (&instead("GET /topics/t"), SHOP, (200, false)),
        (&instead("POST /topics/%5Fschemas/records"), SHOP, (403, false)),
        (&instead("POST /topics/t/delete"), SHOP, (403, false)),
    ] {
        assert_eq!(send(head, origin).await, expected, "{head} from {origin}");
    }
}

#[tokio::test]
async fn the_lag_in_a_hidden_topic_is_not_reported_as_no_lag() {
    let site = site(Access::default()).await;
    site.create_topic("t", 1).await;
    assert_eq!(site.request(&write_as("shop:first"), "a").await.0, 200);
    site.client.commit("g", &[(("t".to_owned(), 0), 0)].into()).await.unwrap();
    site.client.add_acls(&[Acl { name: "t".to_owned(), ..only_for_others() }]).await.unwrap();
    let (_, page) =
        site.request(&format!("GET /groups/g\nauthorization: basic {}", STANDARD.encode("shop:first")), "").await;
    assert!(page.contains("no offsets in the topics that you may see") && !page.contains("has no lag"), "{page}");
}

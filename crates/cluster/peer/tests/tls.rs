//! Tests mutual TLS between brokers.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use model::{BrokerId, Clock, HostPort, Mutex, SystemClock, SystemRandom};
use peer::{
    BoxFuture, Credentials, Dialer, Identity, Message, Options, PeerState, Peers, PemFile, ReadCredentials, Secret,
    Service, Stream, TcpDialer, TlsDialer, TlsError, Urgency,
};
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_rustls::TlsConnector;
use uuid::Uuid;

/// A certificate authority.
struct Ca {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

impl Ca {
    fn new() -> Self {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let pem = params.self_signed(&key).unwrap().pem();
        Ca { issuer: Issuer::new(params, key), pem }
    }

    /// Returns the credentials of a broker at this host.
    fn credentials(&self, host: &str) -> Credentials {
        self.credentials_with(host, |_| {})
    }

    fn credentials_with(&self, host: &str, change: impl Fn(&mut CertificateParams)) -> Credentials {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        change(&mut params);
        let file = |name: &str, text: String| PemFile { name: name.to_owned(), text: text.into() };
        Credentials {
            chain: file("chain.pem", params.signed_by(&key, &self.issuer).unwrap().pem()),
            key: file("key.pem", key.serialize_pem()),
            trusted: file("trusted.pem", self.pem.clone()),
        }
    }
}

/// Credential files that may change.
#[derive(Clone)]
struct Files(Arc<Mutex<Credentials>>);

impl ReadCredentials for Files {
    fn read(&self) -> BoxFuture<Result<Credentials, TlsError>> {
        let now = self.0.lock().clone();
        Box::pin(async move { Ok(now) })
    }
}

/// A dialer that passes the other end of each connection to the test, which accepts it.
#[derive(Debug)]
struct Wire(mpsc::UnboundedSender<DuplexStream>);

impl Dialer for Wire {
    fn dial(&self, _: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let (near, far) = duplex(64 << 10);
        self.0.send(far).unwrap();
        Box::pin(async move { Ok(Box::new(near) as Box<dyn Stream>) })
    }
}

/// The TLS settings of one broker, and the way to reach it.
struct End {
    dialer: TlsDialer,
    files: Files,
    dialled: tokio::sync::Mutex<mpsc::UnboundedReceiver<DuplexStream>>,
}

const HOST: &str = "broker.example";

fn address(host: &str) -> HostPort {
    HostPort { host: host.to_owned(), port: 9093 }
}

async fn try_end(credentials: Credentials, checks_names: bool) -> Result<End, TlsError> {
    let (wire, dialled) = mpsc::unbounded_channel();
    let files = Files(Arc::new(Mutex::new(credentials)));
    let source = Arc::new(files.clone());
    let dialer =
        TlsDialer::new(Arc::new(Wire(wire)), source, Arc::new(SystemClock), &address(HOST), checks_names).await?;
    Ok(End { dialer, files, dialled: dialled.into() })
}

async fn end(credentials: Credentials) -> End {
    try_end(credentials, true).await.unwrap()
}

/// Connects two brokers. Returns the result at the dialling and at the dialled end.
async fn meet(from: &End, to: &End) -> [Result<(), String>; 2] {
    let dialling = async {
        let mut stream = from.dialer.dial(&address(HOST)).await?;
        stream.write_all(b"knock").await?;
        stream.flush().await?;
        stream.read_exact(&mut [0; 5]).await
    };
    let accepting = async {
        let stream = from.dialled.lock().await.recv().await.unwrap();
        let mut stream = to.dialer.accept(Box::new(stream)).await?;
        let mut heard = [0; 5];
        stream.read_exact(&mut heard).await?;
        stream.write_all(&heard).await?;
        stream.flush().await
    };
    let (dialled, accepted) = tokio::join!(dialling, accepting);
    [dialled.map(drop), accepted].map(|end| end.map_err(|err: io::Error| err.to_string()))
}

#[track_caller]
fn rejected(end: &Result<(), String>, words: &str) {
    assert!(end.as_ref().is_err_and(|err| err.contains(words)), "{end:?}, and not {words}");
}

#[tokio::test(start_paused = true)]
async fn brokers_with_certificates_by_one_ca_meet() {
    let authority = Ca::new();
    let (one, other) = (end(authority.credentials(HOST)).await, end(authority.credentials(HOST)).await);
    assert_eq!(meet(&one, &other).await, [Ok(()), Ok(())]);
}

#[tokio::test(start_paused = true)]
async fn a_broker_by_another_ca_is_rejected_at_either_end_and_both_say_why() {
    let (one, other) = (Ca::new(), Ca::new());
    let (ours, theirs) = (end(one.credentials(HOST)).await, end(other.credentials(HOST)).await);
    for (from, to) in [(&ours, &theirs), (&theirs, &ours)] {
        let [dialled, accepted] = meet(from, to).await;
        rejected(&dialled, "not signed by a CA that this broker trusts");
        rejected(&accepted, "it does not trust the CA of this broker's certificate");
    }
    // Only one of the two brokers trusts the other's CA.
    let mut both = one.credentials(HOST);
    both.trusted.text.extend(other.pem.as_bytes());
    let both = end(both).await;
    let [dialled, accepted] = meet(&both, &theirs).await;
    assert!(dialled.is_err());
    rejected(&accepted, "not signed by a CA that this broker trusts");
}

#[tokio::test(start_paused = true)]
async fn brokers_that_make_their_certificates_from_one_secret_meet_and_no_others() {
    let broker = async |secret: &str| {
        let secret: Secret = secret.parse().unwrap();
        try_end(secret.credentials().unwrap(), false).await.unwrap()
    };
    let (one, other) = (broker("one secret for all").await, broker("one secret for all").await);
    assert_eq!(meet(&one, &other).await, [Ok(()), Ok(())]);
    let [dialled, accepted] = meet(&one, &broker("some other secret").await).await;
    rejected(&dialled, "give both the same cluster.secret");
    rejected(&accepted, "give both the same cluster.secret");
}

#[tokio::test(start_paused = true)]
#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but builds much faster than aws-lc")]
async fn a_stranger_without_a_certificate_is_let_in_nowhere() {
    let authority = Ca::new();
    let broker = end(authority.credentials(HOST)).await;
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.pem.as_bytes()).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let stranger = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let stranger = TlsConnector::from(Arc::new(stranger.with_root_certificates(roots).with_no_client_auth()));
    let (near, far) = duplex(64 << 10);
    let knocking = async {
        let mut stream = stranger.connect(ServerName::try_from(HOST).unwrap(), near).await?;
        stream.write_all(b"knock").await?;
        stream.read_to_end(&mut Vec::new()).await
    };
    let accepting = async { broker.dialer.accept(Box::new(far)).await.map(drop) };
    let (knocked, accepted) = tokio::join!(knocking, accepting);
    assert!(knocked.is_err_and(|err| err.to_string().contains("CertificateRequired")));
    rejected(&accepted.map_err(|err| err.to_string()), "it sent no certificate");
}

#[tokio::test(start_paused = true)]
async fn one_that_does_not_speak_tls_is_told_apart_from_one_that_breaks_off() {
    let broker = end(Ca::new().credentials(HOST)).await;
    let (mut near, far) = duplex(64 << 10);
    near.write_all(b"TIDEPEER and more of it").await.unwrap();
    let plain = broker.dialer.accept(Box::new(far)).await.map(drop).unwrap_err();
    assert_eq!(plain.kind(), ErrorKind::InvalidData);
    rejected(&Err(plain.to_string()), "it does not speak TLS; set the cluster.ssl settings on all brokers");
    let breaking_off = async { drop(broker.dialled.lock().await.recv().await) };
    let (dialled, ()) = tokio::join!(broker.dialer.dial(&address(HOST)), breaking_off);
    let broken_off = dialled.map(drop).unwrap_err();
    assert_eq!(broken_off.kind(), ErrorKind::UnexpectedEof);
    rejected(&Err(broken_off.to_string()), "as a broker without cluster.ssl settings does");
}

#[tokio::test(start_paused = true)]
async fn a_certificate_for_another_host_will_do_only_where_names_are_not_looked_at() {
    let authority = Ca::new();
    let own = try_end(authority.credentials("other.example"), true).await.err().unwrap().to_string();
    rejected(
        &Err(own),
        "the certificate in chain.pem is not valid for broker.example, this broker's advertised address",
    );
    let other = try_end(authority.credentials("other.example"), false).await.unwrap();
    let [dialled, accepted] = meet(&end(authority.credentials(HOST)).await, &other).await;
    rejected(&dialled, "its certificate is for another host");
    assert!(accepted.is_err());
    let lax = try_end(authority.credentials(HOST), false).await.unwrap();
    assert_eq!(meet(&lax, &other).await, [Ok(()), Ok(())]);
}

#[tokio::test(start_paused = true)]
async fn unusable_certificates_are_rejected_at_the_start_with_file_and_hint() {
    let authority = Ca::new();
    let good = || authority.credentials(HOST);
    let file = |name: &str, text: &str| PemFile { name: name.to_owned(), text: text.as_bytes().to_vec() };
    let year = |from, to| {
        authority.credentials_with(HOST, move |params| {
            (params.not_before, params.not_after) = (date_time_ymd(from, 1, 1), date_time_ymd(to, 1, 1));
        })
    };
    let for_servers_only = authority.credentials_with(HOST, |params| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    });
    let locked = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n";
    let broken = "-----BEGIN CERTIFICATE-----\nAA*A\n-----END CERTIFICATE-----\n";
    let nonsense = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    for (credentials, words) in [
        (Credentials { chain: file("c", ""), ..good() }, "there is no certificate in c; put one there"),
        (Credentials { chain: file("c", broken), ..good() }, "c is not in PEM"),
        (Credentials { chain: file("c", nonsense), ..good() }, "the certificate in c can't be used"),
        (
            Credentials { key: file("k", locked), ..good() },
            "there is no private key in k that can be read without a password",
        ),
        (
            Credentials { key: good().key, ..good() },
            "the private key in key.pem does not belong to the first certificate in chain.pem",
        ),
        (Credentials { trusted: file("t", ""), ..good() }, "there is no certificate in t"),
        (Credentials { trusted: file("t", nonsense), ..good() }, "a certificate in t can't be used"),
        (Credentials { trusted: Ca::new().credentials(HOST).trusted, ..good() }, "not signed by a CA in trusted.pem"),
        (year(2001, 2002), "the certificate in chain.pem has expired; renew it"),
        (year(2901, 2902), "the certificate in chain.pem is not valid yet"),
        (for_servers_only, "extended key usages serverAuth and clientAuth"),
    ] {
        let reason = try_end(credentials, true).await.err().map(|reason| reason.to_string());
        assert!(reason.as_ref().is_some_and(|reason| reason.contains(words)), "{reason:?}, and not {words}");
    }
}

#[test]
fn no_error_quotes_a_private_key() {
    const KEY: &str = "c2VjcmV0";
    for (begin, end) in [
        ("-----BEGIN PRIVATE KEY----- ", " -----END PRIVATE KEY-----"),
        ("-----BEGIN PRIVATE KEY----- ", " -----END PRIVATE KEY"),
        ("-----BEGIN ", "-----END"),
        ("-----BEGIN PRIVATE KEY-----\n", "*\n-----END PRIVATE KEY-----"),
        ("-----BEGIN PRIVATE KEY-----\n", ""),
    ] {
        let file = PemFile { name: "key.pem".to_owned(), text: format!("{begin}{KEY}{end}").into_bytes() };
        for reason in [file.private_key().unwrap_err(), file.certificates().unwrap_err()] {
            let shown = format!("{reason} {reason:?}");
            assert!(shown.contains("key.pem") && !shown.contains(KEY), "{shown}");
            assert!(!shown.contains(&format!("{:?}", KEY.as_bytes()).trim_matches(['[', ']'])[..12]), "{shown}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn certificates_are_renewed_without_a_restart_and_bad_ones_change_nothing() {
    let (old, new) = (Ca::new(), Ca::new());
    let (one, other) = (end(old.credentials(HOST)).await, end(old.credentials(HOST)).await);
    let later = || tokio::time::advance(Duration::from_secs(2));
    one.files.0.lock().key.text.clear();
    later().await;
    assert_eq!(meet(&one, &other).await, [Ok(()), Ok(())], "half written files");
    *one.files.0.lock() = new.credentials(HOST);
    later().await;
    assert!(meet(&one, &other).await[0].is_err(), "the other one has the old ones still");
    *other.files.0.lock() = new.credentials(HOST);
    later().await;
    assert_eq!(meet(&one, &other).await, [Ok(()), Ok(())]);
}

#[tokio::test(start_paused = true)]
async fn a_certificate_that_runs_out_later_is_rejected_from_then_on() {
    struct Later;
    impl Clock for Later {
        fn now_ms(&self) -> i64 {
            SystemClock.now_ms() + 400 * 86_400_000
        }
    }
    let authority = Ca::new();
    let tomorrow = SystemTime::now() + Duration::from_secs(86_400);
    let soon = |params: &mut CertificateParams| params.not_after = tomorrow.into();
    let short = end(authority.credentials_with(HOST, soon)).await;
    let (wire, dialled) = mpsc::unbounded_channel();
    let files = Files(Arc::new(Mutex::new(authority.credentials(HOST))));
    let (wire, source) = (Arc::new(Wire(wire)), Arc::new(files.clone()));
    let dialer = TlsDialer::new(wire, source, Arc::new(Later), &address(HOST), true).await.unwrap();
    let in_a_year = End { dialer, files, dialled: dialled.into() };
    let [dialled, accepted] = meet(&in_a_year, &short).await;
    rejected(&dialled, "its certificate has expired; renew it");
    rejected(&accepted, "it says that this broker's certificate has expired");
}

struct Echo;

impl Service for Echo {
    fn serve(&self, _: &Identity, _: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
        Box::pin(async move { Ok(body.into()) })
    }

    fn gossip(&self) -> Bytes {
        Bytes::new()
    }

    fn on_gossip(&self, _: &Identity, _: Bytes) {}
}

async fn broker(id: i32, credentials: Option<Credentials>) -> Peers {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = HostPort { host: "localhost".to_owned(), port: socket.local_addr().unwrap().port() };
    let me = Identity::new(BrokerId(id), Uuid::from_u128(id as u128), address.clone(), None, &SystemRandom);
    let mut dialer: Arc<dyn Dialer> = Arc::new(TcpDialer);
    if let Some(credentials) = credentials {
        let files = Arc::new(Files(Arc::new(Mutex::new(credentials))));
        dialer = Arc::new(TlsDialer::new(dialer, files, Arc::new(SystemClock), &address, true).await.unwrap());
    }
    let secret: Secret = "known to all brokers".parse().unwrap();
    let peers = Peers::new(me, secret, Options::default(), dialer, Arc::new(Echo), Arc::new(SystemRandom));
    peers.listen(socket);
    peers
}

fn know(peers: &Peers, other: &Peers) {
    peers.set_addresses([(other.me().broker, other.me().address.clone())].into());
}

/// Waits until the state of the connection with another broker is as wanted.
async fn see(peers: &Peers, other: &Peers, is_wanted: impl Fn(&PeerState) -> bool) {
    let (mut states, other) = (peers.states(), other.me().broker);
    let seen = states.wait_for(|states| states.get(&other).is_some_and(&is_wanted));
    if tokio::time::timeout(Duration::from_secs(20), seen).await.is_err() {
        panic!("{other}: {:?}", peers.states().borrow());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_and_heartbeats_go_over_tls_and_nobody_else_gets_in_with_the_secret_alone() {
    let authority = Ca::new();
    let (first, second) = (
        broker(1, Some(authority.credentials("localhost"))).await,
        broker(2, Some(authority.credentials("localhost"))).await,
    );
    know(&first, &second);
    know(&second, &first);
    see(&first, &second, PeerState::is_up).await;
    see(&second, &first, PeerState::is_up).await;
    let large: Bytes = (0..3_000_000_u32).map(|at| (at * 31 + at / 251) as u8).collect();
    let message = Message::new(vec![7; 100], vec![large.clone()]);
    let echo = first.call(BrokerId(2), 1, Urgency::Bulk, message).await.unwrap();
    assert!(echo[..100] == [7; 100] && echo[100..] == large);

    let (plain, stranger) = (broker(3, None).await, broker(4, Some(Ca::new().credentials("localhost"))).await);
    let down = |words: &'static str| move |it: &PeerState| matches!(it, PeerState::Down { reason, .. } if reason.contains(words));
    for (who, words) in [(&plain, "without a response"), (&stranger, "not signed by a CA that this broker trusts")] {
        know(who, &first);
        see(who, &first, down(words)).await;
    }
    first.set_addresses([&second, &plain].map(|known| (known.me().broker, known.me().address.clone())).into());
    see(&first, &plain, down("in the TLS handshake")).await;
    assert!(first.states().borrow().get(&BrokerId(4)).is_none(), "never heard of");
    for peers in [first, second, plain, stranger] {
        peers.shutdown().await;
    }
}

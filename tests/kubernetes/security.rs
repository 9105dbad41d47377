//! The chart's defaults: clients need TLS and a login, and the secret is made once. An upgrade adds HTTPS, SQS and other settings.

use support::Program;
use support::network::in_own_network;
use testkit::process::require;

use crate::admin::Admin;
use crate::control_plane::Kubernetes;

/// Helm reads a number in a values file as a float, unlike one in `--set`.
const VALUES: &str = "settings:
  http.tls.enable: true
  sqs: ':9324'
  log.retention.ms: 604800000
  log.cleanup.policy: [compact, delete]
  delegation.token.secret.key: a$$b$(POD)
";

/// Sends a message to each endpoint, and prints the length of the queue.
const COUNT_MESSAGES: &str = "import boto3, sys
for endpoint in sys.argv[1:]:
    queue = boto3.resource('sqs', 'us-east-1', endpoint_url=endpoint).create_queue(QueueName='jobs')
    queue.send_message(MessageBody='job')
    print(queue.attributes['ApproximateNumberOfMessages'])
";

#[test]
fn by_default_clients_log_in_with_the_secret_which_upgrades_keep() {
    require::root(); // pods run as another user
    in_own_network("security::by_default_clients_log_in_with_the_secret_which_upgrades_keep", || {
        let (kubernetes, _kubelet) = Kubernetes::start();
        kubernetes.run("helm install tidelog helm/tidelog --set minReadySeconds=0");
        kubernetes.wait_until_ready();
        let admin = Admin::from_secret();
        admin.tidelog("topic create orders").run();
        let rejected = admin.tidelog("topic list").env("TIDELOG_PASSWORD", "a guess").finish();
        assert!(rejected.stderr.contains("password"), "{}", rejected.stderr);
        let described = admin.tidelog("cluster status").finish().stdout;
        assert!(["zone-a", "zone-b", "zone-c"].iter().all(|zone| described.contains(zone)), "{described}");

        let values = kubernetes.file("values.yaml", VALUES);
        kubernetes.run(&format!("helm upgrade tidelog helm/tidelog --reuse-values -f {values}"));
        kubernetes.wait_until_ready();
        assert_eq!(Admin::from_secret().password, admin.password);
        let listed = admin.tidelog("topic list").run();
        assert!(listed.contains("orders"), "{listed}");
        let settings = admin.tidelog("config get broker 0").run();
        for setting in [
            "http.tls.enable\ttrue",
            "log.retention.ms\t604800000",
            "log.cleanup.policy\tcompact,delete",
            "delegation.token.secret.key",
        ] {
            assert!(settings.contains(setting), "{setting}: {settings}");
        }

        let hosts = ["tidelog", "tidelog-0.tidelog-brokers", "tidelog-1.tidelog-brokers", "tidelog-2.tidelog-brokers"];
        let python = Program::new(require::tool("python").join("bin/python")).args(["-c", COUNT_MESSAGES]);
        let counts =
            admin.with_access_key(python).args(hosts.map(|host| format!("https://{host}.default.svc:9324"))).run();
        assert_eq!(counts, "1\n2\n3\n4\n");
    });
}

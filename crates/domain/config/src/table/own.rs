//! The broker's settings that Kafka does not have. Users write their names, so these can't change.

use crate::rule::Rule;
use crate::setting::{Setting, boolean, int, list, long, password, string};

/// Sorted by name, since look-ups rely on it.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    password("access.key.secret")
        .works("Secret from which the secrets of all access keys for SQS are derived, the same on all brokers. Changing it ends all keys. If unset, a broker that creates its certificate with `--secure` derives it from the key of its CA."),
    string("advertised.cluster.id").rule(Rule::NotEmpty)
        .works("Cluster id that clients are told; the same as `CLUSTER_ID` in a container. If unset, the random id by which the brokers recognize their cluster and its bucket."),
    boolean("allow.everyone.if.no.acl.found").default("false")
        .works("With an authorizer, allows all users to use a resource that no ACL matches. Kafka's authorizer has the same setting."),
    string("amqp").rule(Rule::NotEmpty)
        .works("`host:port` on which RabbitMQ's clients connect (AMQP 0-9-1), or `off`; the same as `--amqp`. It has the TLS and the authentication of the most secure listener. If unset, a standalone broker without `listeners` uses localhost:5672, or 5671 with TLS, if the port is free. Otherwise it is off."),
    boolean("amqp.auto.create.vhosts.enable").default("true").cluster_wide()
        .works("`false` makes it an error to use a virtual host that was not declared or imported, and has no queue or exchange."),
    string("amqp.default.queue.type").default("classic").one_of(&["classic", "quorum"]).cluster_wide()
        .works("The default queue type of new virtual hosts, and of those that were not declared."),
    string("amqp.plaintext").rule(Rule::NotEmpty)
        .works("`host:port` on which AMQP clients log in without TLS, or `off`. It has the users of the most secure listener. Use it only on a trusted network. With it, `amqp` is off unless it is set."),
    long("broker.replacement.ms").default("1800000").at_least(0)
        .works("Time after which other brokers take over the replicas of an offline broker."),
    long("catch.up.max.bytes.per.second").default("67108864").at_least(1_048_576).cluster_wide()
        .works("Rate limit for copying the state of shards between brokers, in bytes per second. It applies separately to receiving and to sending, and not to a copy that a shard needs for its majority."),
    list("certificate.hosts").default("")
        .works("Additional host names by which clients reach this broker, such as that of a load balancer. The certificate that `secure` generates includes them."),
    string("cluster.advertise")
        .works("`host:port` at which other brokers reach this broker's cluster port. If unset, its own address in cluster.nodes, or else the address that it listens on, with this machine's name for `:9093` and `0.0.0.0:9093`."),
    list("cluster.join").default("")
        .works("`host:port` of the cluster ports of brokers whose cluster this broker joins; the same as `--join`."),
    string("cluster.listen")
        .works("`host:port` on which this broker accepts other brokers. If unset, its own address in cluster.nodes, or any free port with cluster.join. A broker without cluster.listen, cluster.nodes and cluster.join is standalone."),
    list("cluster.nodes").default("")
        .works("Initial members of the cluster, the same list on each broker; the same as `--cluster`. Each entry is the `host:port` of a cluster port, with the node.ids 1, 2, ... in this order, or `id@host:port`. A broker without node.id finds its entry by its host name. `log-3` joins the cluster of `log-0` and `log-1` if they are in the list and it is not."),
    password("cluster.secret")
        .works("Secret that all brokers of a cluster share. Brokers without the secret are rejected. Prefer cluster.secret.file, which keeps the secret out of the configuration."),
    string("cluster.secret.file")
        .works("File with the cluster's secret. If unset, `~/.config/tidelog/cluster.secret`, which is created if it is missing."),
    boolean("cluster.ssl.enable").default("false")
        .works("Encrypts traffic between brokers. Each broker derives a certificate from the cluster's secret, unless cluster.ssl.keystore.certificate.chain.file is set. All brokers need the same value."),
    string("cluster.ssl.endpoint.identification.algorithm").default("https").one_of(&["", "https"])
        .works("With `https`, a broker's certificate must match the host at which other brokers reach its cluster port. If empty, every certificate from a trusted CA is accepted."),
    string("cluster.ssl.keystore.certificate.chain.file")
        .works("PEM file with this broker's certificate and any intermediate certificates. Together with cluster.ssl.keystore.key.file and cluster.ssl.truststore.certificates.file, it enables mutual TLS between brokers. Changed files apply to new connections."),
    string("cluster.ssl.keystore.key.file")
        .works("PEM file with the private key of this broker's certificate, without a password."),
    string("cluster.ssl.truststore.certificates.file")
        .works("PEM file with the trusted CA certificates. One of these CAs must have issued the certificate of each broker."),
    boolean("console.enable").default("true")
        .works("`false` disables the console on the HTTP port. Metrics and health checks stay available."),
    list("console.hosts").default("")
        .works("Additional host names by which browsers reach the console. `localhost`, IP addresses, names without a dot, and advertised names are always allowed. Without authentication, other names are refused to prevent DNS rebinding."),
    int("cpu.cores").default("0").between(0, 1024)
        .works("Cores that the broker sizes its threads and shards for. 0 means those of the machine, or the CPU limit of its cgroup. The broker does not enforce the number."),
    string("data-dir").default("tidelog-data").rule(Rule::NotEmpty)
        .works("The broker's only data directory. It is created if it is missing."),
    boolean("default.remote.storage.enable").default("false").cluster_wide()
        .works("Gives remote.storage.enable=true to new topics that do not set it, except for internal ones. Needs remote.storage.url."),
    long("disk.reserve.bytes").default("268435456").at_least(0)
        .works("Free disk space that new records may not use, so that deletes, retention and checkpoints still work on a full disk. If unset, at most an eighth of the file system."),
    list("drained.brokers").default("").cluster_wide()
        .works("Ids of brokers that must hold no replicas and no votes. Other brokers take over their replicas. It is a dynamic, cluster-wide setting, which `tidelog cluster drain` changes."),
    string("durability").default("fsync").one_of(&["fsync", "relaxed"])
        .works("`fsync` acknowledges a record when it is on disk. `relaxed` acknowledges a record when the kernel has it, so a power cut may lose acknowledged records."),
    string("http").default("localhost:9644").rule(Rule::NotEmpty)
        .works("`host:port` of the HTTP server for the console, metrics and health checks, or `off`; the same as `--http`. If it is unset and the default port is in use, the broker runs without HTTP."),
    list("http.allowed.origins").default("").rule(Rule::Origins)
        .works("Origins, such as `https://shop.example.com`, whose pages may produce and consume records over HTTP from a browser."),
    boolean("http.plaintext.login.enable").default("false")
        .works("`true` lets users on other machines send their passwords to the HTTP port without TLS. Use it only on a trusted network."),
    boolean("http.tls.enable").default("false")
        .works("`true` encrypts the HTTP port with the certificate of the first listener that has one. Logging in from another machine requires it, unless a proxy terminates TLS."),
    long("journal.burst.bytes").default("536870912").at_least(0)
        .works("Replaces `journal.checkpoint.bytes` under heavy load on many partitions, so that each is synced less often. A standalone broker with `durability=relaxed` uses it under any heavy load, and then writes most records only once, to their segments. But it syncs the journal only every 5 seconds, so a power cut may lose more. At most 8 times `journal.checkpoint.bytes`; 0 disables it. If unset, at most 1/32 of the file system."),
    long("journal.cache.bytes").default("33554432").at_least(1_048_576)
        .works("Memory for the newest journal entries of each Raft group. Followers get their entries from there. If unset, all groups together take at most 1/8 of the memory limit."),
    long("journal.checkpoint.bytes").default("67108864").at_least(1_048_576)
        .works("Size of the journal at which logs are synced and old journal entries are removed. It limits the entries that a restart replays. If unset, at most 1/32 of the file system."),
    string("journal.dir").rule(Rule::NotEmpty)
        .works("Directory for the journal, on a dedicated disk. Each broker needs its own. The next start moves the journal there. If unset, the data directory."),
    long("journal.file.bytes").default("67108864").at_least(1_048_576)
        .works("Size of a journal file. Old files are reused. If unset, at most 1/32 of the file system."),
    long("journal.renewal.ms").default("86400000").at_least(-1).cluster_wide()
        .works("Interval at which the journal switches to new files, if anything was written. That removes deleted records from the journal. -1 disables it."),
    string("kubernetes.statefulset")
        .works("Name of the Kubernetes StatefulSet that this broker is a pod of. If the broker is stopped because the set was scaled down, it first moves its replicas to other brokers and leaves the cluster. Its service account must be allowed to read the set."),
    long("log.scrub.interval.ms").default("604800000").at_least(-1).cluster_wide()
        .works("Time between the starts of two scrubs. A scrub reads all records on this broker's disk to find corruption. -1 disables it."),
    long("log.scrub.io.max.bytes.per.second").default("10485760").at_least(65_536).cluster_wide()
        .works("Rate limit for the scrub, in bytes per second. The scrub also never takes more than a tenth of the disk's time."),
    long("memory.limit.bytes").default("0").at_least(-1)
        .works("Memory that the broker sizes its buffers, caches and threads for. 0 means the limit of its cgroup, such as a container's, and -1 means no limit. The broker does not enforce the limit."),
    boolean("metrics.partitions.enable").default("true")
        .works("`false` omits the series of partitions and AMQP queues from the metrics. Series of topics, groups and the broker stay."),
    string("redis").rule(Rule::NotEmpty)
        .works("`host:port` on which Redis clients connect, or `off`; the same as `--redis`. It has the TLS and the authentication of the most secure listener. If unset, it is off."),
    long("redis.empty.list.ms").default("60000").at_least(-1).cluster_wide()
        .works("Time after which an empty, unused list is deleted with its topic. A list that was in use for longer stays for that long. It applies to new lists, and -1 keeps them."),
    long("remote.check.interval.ms").default("3600000").at_least(-1).cluster_wide()
        .works("Time between two checks of this broker's backup and tiered segments in the bucket of remote.storage.url. The broker uploads missing objects again. -1 disables the checks."),
    long("remote.history.ms").default("3600000").at_least(0).cluster_wide()
        .works("Time for which the backup in the bucket of remote.storage.url keeps earlier states. `tidelog serve --restore URL --until TIME` can go back that far."),
    string("remote.storage.key.file").rule(Rule::NotEmpty)
        .works("File with the encryption keys for the bucket of remote.storage.url, one per line, such as the output of `openssl rand -base64 32`. The broker encrypts objects with the first key, and decrypts them with any. All brokers need the same keys. Without them nothing can be restored."),
    string("remote.storage.url").rule(Rule::NotEmpty)
        .works("Bucket for old segments of topics with remote.storage.enable: `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix`, or a directory, `file:///mnt/nas`. Credentials, region and endpoint come from the environment. All brokers need the same bucket, and no other cluster may use the prefix."),
    long("remote.sync.ms").at_least(-1)
        .works("Interval of the continuous backup to the bucket of remote.storage.url, which `tidelog serve --restore` restores. With 0, a standalone broker acknowledges a write only when the bucket has it. -1 disables the backup. If unset, 5000 for a standalone broker, and -1 in a cluster."),
    boolean("secure").default("false")
        .works("Enables TLS, authentication and ACLs, by changing the defaults of listeners, sasl.enabled.mechanisms, authorizer.class.name, super.users and cluster.ssl.enable; the same as `--secure`."),
    int("shards.per.broker").between(1, 64)
        .works("Number of Raft groups that this broker leads. If unset, one for each of up to 4 cores, and one for every two cores of a larger machine, up to 16. Added shards get new partitions only."),
    string("sqs").rule(Rule::NotEmpty)
        .works("`host:port` on which the clients of Amazon SQS and SNS connect, or `off`; the same as `--sqs`. It has the TLS of the most secure listener, and needs access keys if that listener has SASL. If unset, a standalone broker without `listeners` uses localhost:9324, if the port is free. Otherwise it is off."),
    string("super.users").default("")
        .works("With an authorizer, principals that may do everything, such as `User:admin;User:ops`. Kafka's authorizer has the same setting."),
];

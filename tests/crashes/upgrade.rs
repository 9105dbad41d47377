//! The brokers of a cluster are replaced by those of this version, one by one and under load. The cluster then gets the new
//! features.
//!
//! Without `OLD_BROKER_BINARY`, the cluster grows from a data directory that the first release wrote. So it has the
//! feature levels of that release, and this version's brokers must continue with them. Before a release, the variable
//! names the executable of each earlier version, so that brokers of both versions form one cluster. For version 0.1.0,
//! which does not know `--http`, it names a script that omits this argument.

use std::env;
use std::fs;
use std::path::Path;

use support::librdkafka::create_replicated_topic;
use support::{LIMIT, Program, alone, unique};
use testkit::process::{Broker, Cluster, binary};

use crate::cluster::{BROKERS, broker_output, launches, status_until, tidelog};
use support::load::{Load, PARTITIONS, assert_sound};

/// The number of records that must be acknowledged and read between two replacements.
const STEP: usize = 300;

/// Starts a cluster of an earlier version.
fn earlier_cluster() -> Cluster {
    if let Some(earlier) = env::var_os("OLD_BROKER_BINARY") {
        let launches = launches().into_iter().map(|launch| launch.binary(Path::new(&earlier)));
        return Cluster::start_as(&launches.collect::<Vec<_>>()).unwrap();
    }
    let launches = launches();
    let mut cluster = Cluster::start_as(&launches[..1]).unwrap();
    let first = cluster.broker(1);
    first.kill().unwrap();
    fs::remove_dir_all(first.data_dir()).unwrap();
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("faults/formats/1-stopped.tar.gz");
    Program::new("tar").arg("-xzf").arg(archive).arg("-C").arg(first.data_dir().parent().unwrap()).run();
    first.restart().unwrap();
    launches[1..].iter().for_each(|launch| cluster.join(launch).unwrap());
    cluster
}

#[test]
fn brokers_are_replaced_under_load_and_the_cluster_then_gets_the_new_features() {
    let _alone = alone();
    let mut cluster = earlier_cluster();
    let (addresses, topic) = (cluster.addresses(), unique("upgraded"));
    status_until(&addresses, |status| status.contains("controller voters\t1,2,3"));
    create_replicated_topic(&addresses, &topic, i32::try_from(PARTITIONS).unwrap(), 3);

    let load = Load::start(&addresses, &topic);
    let wait_for_progress = |cluster: &Cluster, when: &str| {
        let more = load.wait_for_more(STEP, LIMIT);
        more.unwrap_or_else(|stuck| panic!("{when}: {stuck}\n{}", broker_output(cluster)));
    };
    for id in 1..=BROKERS {
        wait_for_progress(&cluster, &format!("before broker {id}"));
        let broker: &mut Broker = cluster.broker(id);
        broker.stop().unwrap();
        broker.restart_with(&binary()).unwrap();
        wait_for_progress(&cluster, &format!("after broker {id}"));
    }

    let create = ["queue", "create", &unique("jobs"), "--topic", &topic];
    let status = tidelog(&addresses, &["cluster", "status"]).finish().stdout;
    if env::var_os("OLD_BROKER_BINARY").is_none() || status.contains("share.version 2") {
        assert!(
            status.contains("`tidelog cluster upgrade` enables these") && status.contains("share.version 2"),
            "{status}"
        );
        let rejected = tidelog(&addresses, &create).finish();
        assert!(
            !rejected.status.success() && rejected.stderr.contains("`tidelog cluster upgrade`"),
            "{}",
            rejected.stderr
        );
    }
    tidelog(&addresses, &["cluster", "upgrade"]).run();
    tidelog(&addresses, &["queue", "create", &unique("jobs"), "--topic", &topic]).run();
    wait_for_progress(&cluster, "with the new features");
    assert_sound(load.finish());
}

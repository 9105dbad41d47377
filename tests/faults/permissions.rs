//! Other users of the machine must not be able to read a data directory, which has records and credentials.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use support::LIMIT;
use support::librdkafka::create_topic;
use testkit::process::{Broker, binary};

use crate::kit::records::KeptRecords;

fn assert_private(path: &Path) {
    assert_eq!(fs::metadata(path).unwrap().permissions().mode() & 0o077, 0, "{}", path.display());
    for entry in fs::read_dir(path).into_iter().flatten() {
        assert_private(&entry.unwrap().path());
    }
}

#[test]
fn a_new_data_directory_and_its_files_are_private() {
    let mut broker = Broker::launch().under(["sh", "-c", "umask 0 && exec \"$@\"", "sh"]).start().unwrap();
    create_topic(&broker.address(), "kept", 1, &[]);
    KeptRecords::of("kept").produce(&broker.address(), 0, 10, 100);
    broker.stop().unwrap();
    assert_private(&broker.data_dir());
}

#[test]
fn a_readable_directory_is_reported_once_it_has_credentials() {
    let mut broker = Broker::start().unwrap();
    broker.stop().unwrap();
    for folder in ["", "groups", "journal"] {
        fs::set_permissions(broker.data_dir().join(folder), Permissions::from_mode(0o755)).unwrap();
    }
    broker.restart().unwrap();
    create_topic(&broker.address(), "kept", 1, &[]);
    assert!(!broker.printed().contains("chmod"), "{}", broker.printed());
    let added =
        Command::new(binary()).args(["user", "add", "shop", "--bootstrap", &broker.address()]).output().unwrap();
    assert!(added.status.success(), "{added:?}");
    let fix = format!("run `chmod 700 {}`", broker.data_dir().display());
    broker.process().wait_for_lines(&fix, 1, LIMIT).unwrap();
}

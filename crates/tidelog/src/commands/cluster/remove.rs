//! `tidelog cluster remove`: removing a broker from the cluster permanently.

use std::error::Error;

use admin::ClusterState;
use clap::Args;
use cli::Failure;
use cli::confirm::Confirm;
use cli::connect::Connect;
use cli::output::{Output, print_if_terminal};
use client::Client;
use model::BrokerId;
use serde_json::json;

use super::drain::check_broker_exists;

/// Arguments of `tidelog cluster remove`.
#[derive(Args)]
pub(crate) struct Remove {
    /// The broker's id
    broker: i32,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Remove {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        let id = BrokerId(self.broker);
        self.connect.run(|client| remove(client, id, self.confirm, self.output))
    }
}

async fn remove(client: Client, id: BrokerId, confirm: Confirm, output: Output) -> Result<(), Failure> {
    let state = ClusterState::fetch(&client).await?;
    check_broker_exists(&state, id)?;
    let serves = state.cluster.brokers.iter().any(|broker| broker.id == id);
    if serves && !state.drained.contains(&id) {
        return Err(format!("broker {id} is in service; drain it first: `tidelog cluster drain {id} --wait`").into());
    }
    confirm.ask(&format!("This removes broker {id} from the cluster."))?;
    client.unregister_broker(id).await?;
    let mut report = output.step_report();
    report.step(&format!("broker {id} is removed"), json!({ "broker": id.0, "state": "removed" }))?;
    if serves {
        print_if_terminal(
            "Stop the broker now, and delete its data directory. Otherwise it joins again at its next start.",
        );
    }
    report.end(Ok(()))
}

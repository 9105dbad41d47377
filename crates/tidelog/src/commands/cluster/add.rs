//! `tidelog cluster add`: prints the command that starts another broker and joins it to this cluster. It starts nothing
//! itself.

use std::error::Error;

use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Output, print_if_terminal, print_text, quoted};
use client::{Client, Resource, Setting, SettingSource};
use config::is_shared;
use serde_json::json;

/// Arguments of `tidelog cluster add`.
#[derive(Args)]
pub(crate) struct Add {
    /// Address at which clients reach the new broker
    #[arg(long, value_name = "HOST:PORT", default_value = "NEW-HOST:9092")]
    listen: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Add {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| print_command(client, self.listen, self.output))
    }
}

async fn print_command(client: Client, listen: String, output: Output) -> Result<(), Failure> {
    let ports = client.cluster_ports().await?;
    if ports.is_empty() {
        return Err(
            "the broker is standalone and has no cluster port: restart it with `--cluster-listen :9093 --listen \
             :9092 --advertise HOST:9092`, where HOST is its name for other machines"
                .into(),
        );
    }
    let join: Vec<String> = ports.iter().map(|(_, address)| address.to_string()).collect();
    let port = listen.rsplit_once(':').map_or("9092", |(_, port)| port);
    let command = format!("tidelog serve --join {} --listen :{port} --advertise {listen}", join.join(","));
    let command = command + &shared_settings(&client).await;
    if output.is_json() {
        let mut report = output.step_report();
        report.step("", json!({ "command": command, "join": join }))?;
        return report.end(Ok(()));
    }
    print_if_terminal("Copy ~/.config/tidelog from one of the other machines to the new one, and run there:");
    Ok(print_text(&(command + "\n"))?)
}

/// Returns the command-line arguments for a running broker's startup settings that all brokers should share. The result
/// is empty if the user isn't authorized to read settings.
async fn shared_settings(client: &Client) -> String {
    let brokers = client.describe_cluster().await.map(|cluster| cluster.brokers).unwrap_or_default();
    let Some(broker) = brokers.first() else { return String::new() };
    let settings = client.settings(&Resource::Broker(broker.id)).await.unwrap_or_default();
    let given = settings.into_iter().filter(|it| it.source == SettingSource::Start && is_shared(&it.name));
    let argument = |setting: Setting| match (setting.name.as_str(), setting.value.unwrap_or_default()) {
        ("secure", value) if value == "true" => " --secure".to_owned(),
        (name, value) => format!(" --set {}", quoted(&format!("{name}={value}"))),
    };
    given.map(argument).collect()
}

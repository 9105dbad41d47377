//! `tidelog cluster info`: the cluster's id, brokers, topics and features.

use std::error::Error;

use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Details, Output, Table};
use client::{Client, Cluster as Described};
use serde_json::{Map, Value};

/// Arguments of `tidelog cluster info`.
#[derive(Args)]
pub(crate) struct Info {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Info {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| print_info(client, self.output))
    }
}

async fn print_info(client: Client, output: Output) -> Result<(), Failure> {
    let cluster = client.describe_cluster().await?;
    let topics = client.topics().await?;
    let internal = topics.iter().filter(|topic| topic.is_internal).count();
    let mut details = Details::new();
    details.field("cluster", cluster.id.as_str());
    details.field("controller", cluster.controller.map(|id| id.0));
    details.count("brokers", cluster.brokers.len());
    details.field("topics", topics.len() - internal);
    details.field("internal topics", internal);
    details.field("partitions", topics.iter().map(|topic| topic.partitions.len()).sum::<usize>());
    details.field("features", features(&cluster));
    details.field("client", concat!("tidelog ", env!("CARGO_PKG_VERSION")));
    let mut brokers = Table::new("brokers", &["broker", "address", "rack"]);
    for broker in cluster.brokers {
        brokers.row([broker.id.0.into(), broker.address.to_string().into(), broker.rack.into()]);
    }
    Ok(output.print_details(&details, Some(&brokers))?)
}

fn features(cluster: &Described) -> Map<String, Value> {
    cluster.features.iter().map(|feature| (feature.name.clone(), feature.level.into())).collect()
}

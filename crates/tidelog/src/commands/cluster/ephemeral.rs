//! `tidelog cluster reset` and `tidelog cluster advertise`, which only an ephemeral broker allows.

use std::error::Error;

use admin::manage;
use clap::Args;
use cli::connect::Connect;
use model::HostPort;
use serde_json::json;

/// Arguments of `tidelog cluster reset`.
#[derive(Args)]
pub(crate) struct Reset {
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog cluster advertise`.
#[derive(Args)]
pub(crate) struct Advertise {
    /// The address at which clients reach the broker
    #[arg(value_name = "HOST:PORT")]
    address: HostPort,
    /// Name of the listener [default: the first one]
    #[arg(long, value_name = "NAME")]
    listener: Option<String>,
    #[command(flatten)]
    connect: Connect,
}

impl Reset {
    pub(super) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect
            .run(|client| async move { Ok(manage(&client, "the reset", "POST", &["reset"], &json!(null)).await?) })
    }
}

impl Advertise {
    pub(super) fn run(self) -> Result<(), Box<dyn Error>> {
        let body = json!({ "address": self.address.to_string(), "listener": self.listener });
        self.connect
            .run(|client| async move { Ok(manage(&client, "advertising", "POST", &["advertise"], &body).await?) })
    }
}

//! `tidelog console`: the console of any Kafka cluster, on this machine.

use std::error::Error;
use std::process::{Command, Stdio};

use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use client::{Client, ClientError};
use console::{Access, ClusterCa};
use tokio::net::TcpListener;

/// The programs that open an address in the browser.
const OPENERS: [&str; 3] = ["xdg-open", "open", "wslview"];

/// Arguments of `tidelog console`.
#[derive(Args)]
#[command(after_help = "Examples:
  tidelog console
  tidelog console --bootstrap kafka-1:9092 --command-config client.properties

Anyone who opens the page acts as the user in these arguments. Without a user, the page asks for credentials if the \
cluster requires them.")]
pub(crate) struct Console {
    /// Address on which the console listens
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:9645")]
    listen: String,
    /// Additional host names by which browsers reach the console, such as that of a reverse proxy
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Print the URL, and do not open a browser
    #[arg(long)]
    no_open: bool,
    #[command(flatten)]
    connect: Connect,
}

impl Console {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run_at(|client, settings| self.serve(client, ClusterCa { pem: None, path: settings.ca_file }))
    }

    async fn serve(&self, client: Client, ca: ClusterCa) -> Result<(), Failure> {
        let socket = TcpListener::bind(&self.listen).await;
        let socket = socket
            .map_err(|err| format!("cannot listen on {}: {err}; choose another address with --listen", self.listen))?;
        let address = socket.local_addr()?;
        let is_public = !address.ip().is_loopback();
        if let Some(login) = client.options().login.as_ref().filter(|_| is_public) {
            let user = &login.user;
            return Err(format!(
                "anyone who reaches {address} would act as {user}: omit the user, so that the page asks for \
                 credentials, or listen on localhost"
            )
            .into());
        }
        match client.describe_cluster().await {
            Ok(_) | Err(ClientError::NoLogin { .. }) => {}
            Err(err) => return Err(err.into()),
        }
        let url =
            format!("http://{}", if is_public { address.to_string() } else { format!("localhost:{}", address.port()) });
        println!("{url}");
        if !self.no_open {
            open(&url);
        }
        let access = Access { is_public, hosts: self.hosts.clone(), ca, ..Access::default() };
        Ok(axum::serve(socket, console::Console::new(client, access, None).router()).await?)
    }
}

/// Opens a URL in the browser, if there is one.
fn open(url: &str) {
    for opener in OPENERS {
        let started =
            Command::new(opener).arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        if started.is_ok() {
            return;
        }
    }
}

//! `tidelog user`: users who can log in, and what they may do.

mod key;

use std::error::Error;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use admin::{NewUser, acls_of, bootstrap_for_clients, random_password, remove_user};
use clap::{Args, Subcommand, ValueEnum};
use client::{Client, User as ClusterUser};
use serde_json::json;

use super::Failure;
use super::acl::{count_rules, table};
use super::confirm::Confirm;
use super::connect::{Connect, ConnectionSettings};
use super::deletion::IfExists;
use super::output::{Details, Output, Table, print_text};
use crate::{ca, password};

/// Subcommands of `tidelog user`.
#[derive(Subcommand)]
pub enum User {
    /// Create a user with only the ACLs that it needs, and print the settings for its clients
    #[command(after_help = "\
Examples:
  tidelog user add shop --produce orders --consume orders --group shop
  tidelog user add logger --produce 'logs-*' --for java > client.properties")]
    Add(Add),
    /// List users
    #[command(alias = "ls")]
    List(List),
    /// Show a user and its ACLs
    #[command(alias = "describe")]
    Show(Show),
    /// Change a user's password
    Passwd(Passwd),
    /// Create a client certificate, which authenticates a user without a password
    #[command(
        after_help = "Brokers that were started with --secure on this machine trust the certificate, if they request client certificates:
  tidelog serve --secure --set listeners=SSL://localhost:9092 --set ssl.client.auth=required"
    )]
    Certificate(Certificate),
    /// Create, list and revoke access keys for the clients of Amazon SQS
    #[command(subcommand)]
    Key(key::Key),
    /// Remove users with their ACLs and access keys
    #[command(alias = "rm")]
    Remove(Remove),
}

/// A kind of client.
#[derive(Clone, Copy, ValueEnum)]
enum ClientKind {
    Kafkajs,
    Librdkafka,
    Java,
    Shell,
}

impl From<ClientKind> for admin::ClientKind {
    fn from(kind: ClientKind) -> Self {
        match kind {
            ClientKind::Kafkajs => admin::ClientKind::Kafkajs,
            ClientKind::Librdkafka => admin::ClientKind::Librdkafka,
            ClientKind::Java => admin::ClientKind::Java,
            ClientKind::Shell => admin::ClientKind::Shell,
        }
    }
}

/// The source of a new password.
#[derive(Args)]
struct NewPassword {
    /// File with the new password in its first line [default: a random password, which is printed]
    #[arg(long, value_name = "FILE")]
    new_password_file: Option<PathBuf>,
}

impl NewPassword {
    fn get(&self) -> Result<String, Failure> {
        match &self.new_password_file {
            Some(path) => Ok(password::read_file(path)?),
            None => Ok(random_password()),
        }
    }
}

/// Arguments of `tidelog user add`.
#[derive(Args)]
pub struct Add {
    /// Name of the new user
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,
    /// Topic to write to; a name that ends in * matches by prefix; may be given several times
    #[arg(long, value_name = "TOPIC")]
    produce: Vec<String>,
    /// Topic to read; may be given several times
    #[arg(long, value_name = "TOPIC")]
    consume: Vec<String>,
    /// Group to join, and to commit offsets for; may be given several times
    #[arg(long, value_name = "GROUP")]
    group: Vec<String>,
    /// Transactional id to use; may be given several times
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    #[command(flatten)]
    password: NewPassword,
    /// Print only the settings for this client: kafkajs, librdkafka, java, shell
    #[arg(long = "for", value_name = "CLIENT", hide_possible_values = true)]
    kind: Option<ClientKind>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog user list`.
#[derive(Args)]
pub struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog user show`.
#[derive(Args)]
pub struct Show {
    /// Name of the user
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog user passwd`.
#[derive(Args)]
pub struct Passwd {
    /// Name of the user
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,
    #[command(flatten)]
    password: NewPassword,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog user certificate`.
#[derive(Args)]
pub struct Certificate {
    /// Name of the user, who need not exist
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,
    /// New file for the certificate and its private key [default: NAME.pem]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    output: Output,
}

/// Arguments of `tidelog user remove`.
#[derive(Args)]
pub struct Remove {
    /// Names of the users
    #[arg(required = true, value_name = "NAME", value_parser = parse_name)]
    names: Vec<String>,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl User {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            User::Add(add) => add.connect.run_at(|client, connection| add.add(client, connection)),
            User::List(list) => list.connect.run(|client| list.print(client)),
            User::Show(show) => show.connect.run(|client| show.print(client)),
            User::Certificate(certificate) => certificate.create(),
            User::Key(key) => key.run(),
            User::Passwd(passwd) => passwd.connect.run(|client| passwd.change(client)),
            User::Remove(remove) => remove.connect.run(|client| remove.remove(client)),
        }
    }
}

impl Add {
    async fn add(&self, client: Client, connection: ConnectionSettings) -> Result<(), Failure> {
        let mut new = NewUser {
            name: self.name.clone(),
            produce: self.produce.clone(),
            consume: self.consume.clone(),
            group: self.group.clone(),
            transactional_id: self.transactional_id.clone(),
            ..NewUser::default()
        };
        new.complete(&client).await;
        new.notes().iter().for_each(|note| eprintln!("{note}"));
        let bootstrap =
            bootstrap_for_clients(&client, Some(&connection.bootstrap)).await.unwrap_or(connection.bootstrap);
        let password = self.password.get()?;
        new.create(&client, &password).await?;
        let has_tls = client.options().tls.is_some();
        if !has_tls && client.options().login.is_none() {
            eprintln!("this broker has asked for no login, so it may check no passwords yet: start it with --secure");
        }
        let settings = new.settings(password, bootstrap, connection.ca_file, has_tls);
        if let Some(kind) = self.kind {
            return Ok(print_text(&settings.of(kind.into()))?);
        }
        let amqp_url = admin::amqp_url(&client, &settings.bootstrap, &new.name, &settings.password).await;
        if !self.output.is_json() {
            return Ok(print_text(&settings.all(amqp_url.as_deref()))?);
        }
        let mut report = self.output.step_report();
        let created = json!({
            "user": settings.user,
            "password": settings.password,
            "bootstrap": settings.bootstrap,
            "amqp_url": amqp_url,
            "authority": settings.authority,
            "rules": new.rules().len(),
        });
        report.step("", created)?;
        report.end(Ok(()))
    }
}

impl List {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let mut table = Table::new("users", &["user", "mechanisms"]);
        for user in client.users().await? {
            let mechanisms: Vec<&str> = user.mechanisms.iter().map(|mechanism| mechanism.name()).collect();
            table.row([user.name.into(), mechanisms.into()]);
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Show {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let user = find_or_fail(&client, &self.name).await?;
        let rules = acls_of(&client, &self.name).await?;
        let mut details = Details::new();
        details.field("user", user.name);
        details.field("mechanisms", user.mechanisms.iter().map(|mechanism| mechanism.name()).collect::<Vec<_>>());
        Ok(self.output.print_details(&details, [&table(rules)])?)
    }
}

impl Passwd {
    async fn change(&self, client: Client) -> Result<(), Failure> {
        find_or_fail(&client, &self.name).await?;
        let password = self.password.get()?;
        client.set_password(&self.name, &password).await?;
        let shown = self.password.new_password_file.is_none().then_some(&password);
        let line = match shown {
            Some(password) => format!("{} has the new password {password}", self.name),
            None => format!("{} has a new password", self.name),
        };
        let mut report = self.output.step_report();
        report.step(&line, json!({ "user": self.name, "password": shown }))?;
        report.end(Ok(()))
    }
}

impl Certificate {
    fn create(&self) -> Result<(), Box<dyn Error>> {
        let path = self.out.clone().unwrap_or_else(|| format!("{}.pem", self.name.replace('/', "-")).into());
        let (certificate, key) = ca::issue_for_client(&self.name)?;
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path);
        let written = file.and_then(|mut file| file.write_all((key + &certificate).as_bytes()));
        written.map_err(|err| format!("cannot create {}: {err}; choose another file with --out", path.display()))?;
        let line = format!("the client certificate of {} is in {}", self.name, path.display());
        let mut report = self.output.step_report();
        report.step(&line, json!({ "user": self.name, "certificate": path }))?;
        report.end(Ok(())).map_err(|err| -> Box<dyn Error> { err })
    }
}

impl Remove {
    async fn remove(&self, client: Client) -> Result<(), Failure> {
        let names = self.names.join(", ");
        self.confirm.ask(&format!("This removes the users and their ACLs: {names}"))?;
        let mut report = self.output.step_report();
        for name in &self.names {
            if self.if_exists.if_exists && admin::find_user(&client, name).await.is_ok_and(|user| user.is_none()) {
                report.step(&format!("{name} does not exist"), json!({ "user": name, "removed": false }))?;
                continue;
            }
            let removed = async {
                let user = find_or_fail(&client, name).await?;
                Ok(remove_user(&client, &user).await?)
            };
            match removed.await {
                Ok(rules) => {
                    let line = match rules {
                        Some(rules) => format!("removed {name} and {}", count_rules(rules)),
                        None => format!("removed {name}; ACLs are off in this cluster, so none were removed"),
                    };
                    report.step(&line, json!({ "user": name, "removed": true, "rules": rules.unwrap_or(0) }))?;
                }
                Err(err) => return report.end(Err(err)),
            }
        }
        report.end(Ok(()))
    }
}

/// Parses a single user name. Rejects `*`, which is the wildcard in ACLs.
fn parse_name(text: &str) -> Result<String, String> {
    match security::user_of(text).unwrap_or(text) {
        "" => Err("a user's name can't be empty".to_owned()),
        "*" => Err("* matches all users, and is not a user name; manage its ACLs with `tidelog acl`".to_owned()),
        _ => Ok(text.to_owned()),
    }
}

/// Finds a user. For an unknown name, the error suggests the closest match.
async fn find_or_fail(client: &Client, name: &str) -> Result<ClusterUser, Failure> {
    let users = client.users().await?;
    let near = client::nearest(name, users.iter().map(|user| user.name.as_str()));
    let hint =
        near.map_or_else(|| "`tidelog user list` lists all users".to_owned(), |near| format!("did you mean '{near}'?"));
    let found = users.into_iter().find(|user| user.name == name);
    found.ok_or_else(|| format!("there is no user '{name}'; {hint}").into())
}

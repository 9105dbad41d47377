//! `tidelog user key`: the access keys with which the clients of SQS sign their requests.

use std::error::Error;

use clap::{Args, Subcommand};
use client::Client;
use serde_json::json;

use super::super::Failure;
use super::super::connect::{Connect, ConnectionSettings};
use super::super::deletion::IfExists;
use super::super::output::{Output, Table};
use super::{find_or_fail, parse_name};
use admin::sqs::{call, items};

/// Subcommands of `tidelog user key`.
#[derive(Subcommand)]
pub enum Key {
    /// Create an access key for a user, and print it as environment variables; its secret is shown only once
    Add(Add),
    /// List access keys
    #[command(alias = "ls")]
    List(List),
    /// Revoke an access key; further requests with it fail immediately
    #[command(aliases = ["rm", "revoke"])]
    Remove(Remove),
}

/// Arguments of `tidelog user key add`.
#[derive(Args)]
pub struct Add {
    /// Name of the user, whose ACLs and quotas apply
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog user key list`.
#[derive(Args)]
pub struct List {
    /// Only the keys of this user
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog user key remove`.
#[derive(Args)]
pub struct Remove {
    /// Id of the key
    id: String,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Key {
    pub(super) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Key::Add(add) => add.connect.run_at(|client, connection| add.add(client, connection)),
            Key::List(list) => list.connect.run(|client| list.print(client)),
            Key::Remove(remove) => remove.connect.run(|client| remove.revoke(client)),
        }
    }
}

impl Add {
    async fn add(&self, client: Client, connection: ConnectionSettings) -> Result<(), Failure> {
        find_or_fail(&client, &self.name).await?;
        let key = call(&client, "CreateAccessKey", json!({ "UserName": self.name })).await?;
        let [id, secret] = ["AccessKeyId", "SecretAccessKey"].map(|name| key[name].as_str().unwrap_or_default());
        let mut lines = format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={secret}");
        if let Some(file) = connection.ca_file {
            lines += &format!("\nAWS_CA_BUNDLE={}", file.display());
        }
        let mut report = self.output.step_report();
        report.step(&lines, json!({ "user": self.name, "id": id, "secret": secret }))?;
        report.end(Ok(()))
    }
}

impl List {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let keys = call(&client, "ListAccessKeys", json!({})).await?;
        let mut table = Table::new("keys", &["id", "user", "created"]);
        for key in items(&keys["AccessKeyMetadata"]) {
            if self.name.as_ref().is_none_or(|name| key["UserName"] == *name) {
                let created = jiff::Timestamp::from_millisecond(key["CreateDate"].as_i64().unwrap_or(0))?;
                table.row([key["AccessKeyId"].clone(), key["UserName"].clone(), format!("{created:.0}").into()]);
            }
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Remove {
    async fn revoke(&self, client: Client) -> Result<(), Failure> {
        let mut report = self.output.step_report();
        if self.if_exists.if_exists && !self.exists(&client).await? {
            // The id is not quoted, because it may be a secret that was given by mistake.
            report.step("no key has this id", json!({ "removed": false }))?;
            return report.end(Ok(()));
        }
        call(&client, "DeleteAccessKey", json!({ "AccessKeyId": self.id })).await?;
        report.step(&format!("revoked {}", self.id), json!({ "id": self.id, "removed": true }))?;
        report.end(Ok(()))
    }

    async fn exists(&self, client: &Client) -> Result<bool, Failure> {
        let listed = call(client, "ListAccessKeys", json!({})).await?;
        Ok(items(&listed["AccessKeyMetadata"]).iter().any(|key| key["AccessKeyId"] == self.id))
    }
}

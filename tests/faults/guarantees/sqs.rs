//! The driver for SQS. Each request has a connection of its own.

use std::any::Any;
use std::io;
use std::time::Duration;

use serde_json::json;
use support::LIMIT;
use testkit::sqs::SqsClient;

use super::{FrontEnd, Target, Writer};

pub(super) struct Sqs;

impl FrontEnd for Sqs {
    fn name(&self) -> &'static str {
        "sqs"
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        with_client(to, LIMIT, async |mut client| client.create(json!({})).await)?;
        let to = to.clone();
        Ok(Box::new(move |value: &str, limit| {
            with_client(&to, limit, async |mut client| {
                Ok(client.call("SendMessage", json!({ "MessageBody": value })).await?.to_string())
            })
        }))
    }

    fn read(&self, at: &Target, _: i64, values: &mut Vec<String>) -> Result<(), String> {
        with_client(at, LIMIT, async |mut client| {
            let mut hidden = Vec::new();
            let end = loop {
                match client.receive(10, LIMIT.as_secs(), 0).await {
                    Ok(messages) if !messages.is_empty() => hidden.extend(messages),
                    end => break end.map(drop),
                }
            };
            for message in hidden {
                values.push(message.body);
                client
                    .call("ChangeMessageVisibility", json!({ "ReceiptHandle": message.handle, "VisibilityTimeout": 0 }))
                    .await?;
            }
            end
        })
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        let poll = json!({ "MaxNumberOfMessages": 10, "VisibilityTimeout": 3 });
        Box::new(
            with_client(at, LIMIT, async |mut client| client.request("ReceiveMessage", poll).await.map(|()| client))
                .unwrap(),
        )
    }
}

fn with_client<T>(
    to: &Target,
    limit: Duration,
    work: impl AsyncFnOnce(SqsClient) -> io::Result<T>,
) -> Result<T, String> {
    let work = async {
        let mut client = SqsClient::connect(&to.sqs, Sqs.name()).await?;
        client.key.clone_from(&to.key);
        work(client).await
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { tokio::time::timeout(limit, work).await? }).map_err(|error| error.to_string())
}

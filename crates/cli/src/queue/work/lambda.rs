//! Passes batches of messages to jobs as AWS Lambda does. A failed message returns after its visibility timeout.

use std::time::Duration;

use client::Client;
use queue_api::Message;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::super::super::Failure;
use super::super::super::output::warn;
use super::super::POLL_TIME;
use super::{Job, JobError, UNREACHABLE_BACKOFF, Worker};
use admin::sqs::{SqsError, call, items, queue_url};

/// The shortest visibility timeout that can be renewed in time.
const MIN_TIMEOUT_SECONDS: u64 = 2;

/// The time between two lookups of the brokers, whose addresses hedged requests need.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// One of the concurrent jobs.
pub(super) struct Lambda<'a> {
    pub(super) worker: &'a Worker<'a>,
    pub(super) client: Client,
}

impl Lambda<'_> {
    /// Runs one job after another, until the worker stops.
    pub(super) async fn run(&self) -> Result<(), Failure> {
        let mut refresh_at = Instant::now();
        while !*self.worker.is_stopping.borrow() {
            match self.run_next(&mut refresh_at).await {
                Ok(()) => {}
                Err(JobError::Failed(reason)) => warn(format!("a job has failed: {reason}")).await,
                Err(JobError::Unreachable(reason)) => {
                    warn(format!("{reason}; trying again")).await;
                    self.worker.pause(UNREACHABLE_BACKOFF).await;
                }
                Err(JobError::Fatal(reason)) => return Err(reason.into()),
            }
        }
        Ok(())
    }

    async fn run_next(&self, refresh_at: &mut Instant) -> Result<(), JobError> {
        if *refresh_at <= Instant::now() {
            self.client.live_brokers().await.map_err(SqsError::from)?;
            *refresh_at = Instant::now() + REFRESH_INTERVAL;
        }
        let queue =
            self.call("GetQueueAttributes", json!({ "AttributeNames": ["QueueArn", "VisibilityTimeout"] })).await?;
        let seconds = number(&queue, "VisibilityTimeout").max(MIN_TIMEOUT_SECONDS);
        let poll = json!({
            "MaxNumberOfMessages": self.worker.arguments.batch_size.unwrap_or(1),
            "WaitTimeSeconds": POLL_TIME.as_secs().max(1),
            "VisibilityTimeout": seconds,
            "AttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        let received = self.call("ReceiveMessage", poll).await?;
        let messages = items(&received["Messages"]);
        let Some(first) = messages.first() else { return Ok(()) };
        let records: Value = messages.iter().map(|message| record(message, &queue["Attributes"]["QueueArn"])).collect();
        let event = Message {
            key: Vec::new().into(),
            body: json!({ "Records": records }).to_string().into_bytes().into(),
            headers: vec![(b"content-type".to_vec().into(), b"application/json".to_vec().into())],
        };
        let job = Job { message: &event, attempt: number(first, "ApproximateReceiveCount"), has_response: true };
        // The batch is kept while the URL can't be reached, since each further receive would use up an attempt.
        let response = tokio::select! {
            response = self.when_reachable(async || self.worker.run_job(job).await) => response,
            never = self.keep_hidden(messages, seconds) => never,
        };
        if let Err(JobError::Fatal(_) | JobError::Unreachable(_)) = response
            && self.call("UndoReceiveBatch", entries(messages.iter(), None)).await.is_err()
        {
            warn("the job has not begun, but its messages may have used up an attempt".to_owned()).await;
        }
        let succeeded = successes(messages, &response?).map_err(|reason| JobError::Failed(reason.to_owned()))?;
        if !succeeded.is_empty() {
            let deleted = self
                .when_reachable(async || {
                    self.call("DeleteMessageBatch", entries(succeeded.iter().copied(), None)).await
                })
                .await?;
            for failure in items(&deleted["Failed"]) {
                warn(format!("{}; the message may be delivered again", failure["Message"])).await;
            }
        }
        match messages.len() - succeeded.len() {
            0 => Ok(()),
            failed => {
                Err(JobError::Failed(format!("{failed} of its {} messages will be delivered again", messages.len())))
            }
        }
    }

    /// Repeats a step until it reaches its URL or its broker, or the worker stops.
    async fn when_reachable<T>(&self, step: impl AsyncFn() -> Result<T, JobError>) -> Result<T, JobError> {
        loop {
            match step().await {
                Err(JobError::Unreachable(reason)) if !*self.worker.is_stopping.borrow() => {
                    warn(format!("{reason}; trying again")).await;
                    self.worker.pause(UNREACHABLE_BACKOFF).await;
                }
                result => return result,
            }
        }
    }

    async fn keep_hidden(&self, messages: &[Value], seconds: u64) -> ! {
        let length = Duration::from_secs(seconds);
        loop {
            sleep(length / 3).await;
            // The job may have deleted some of them itself, so the results of the entries don't matter.
            let renewal = self.call("ChangeMessageVisibilityBatch", entries(messages.iter(), Some(seconds)));
            if !matches!(timeout(2 * length / 3, renewal).await, Ok(Ok(_))) {
                let warning =
                    "the visibility timeout was not renewed in time, so another worker may get the same messages";
                warn(warning.to_owned()).await;
            }
        }
    }

    async fn call(&self, action: &str, mut members: Value) -> Result<Value, JobError> {
        members["QueueUrl"] = queue_url(&self.worker.arguments.queue).into();
        Ok(call(&self.client, action, members).await?)
    }
}

impl From<SqsError> for JobError {
    fn from(error: SqsError) -> Self {
        match error {
            SqsError::Unavailable(reason) => JobError::Unreachable(reason),
            SqsError::Lasting(error) => JobError::Fatal(error.to_string()),
        }
    }
}

fn number(object: &Value, attribute: &str) -> u64 {
    object["Attributes"][attribute].as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn entries<'a>(messages: impl Iterator<Item = &'a Value>, seconds: Option<u64>) -> Value {
    let entry = |(index, message): (usize, &Value)| json!({ "Id": index.to_string(), "ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": seconds });
    json!({ "Entries": messages.enumerate().map(entry).collect::<Value>() })
}

/// Returns a message as a record of Lambda's event.
fn record(message: &Value, arn: &Value) -> Value {
    let attributes = message["MessageAttributes"].as_object().into_iter().flatten().map(|(name, attribute)| {
        let (member, value) =
            attribute.get("BinaryValue").map_or(("stringValue", &attribute["StringValue"]), |it| ("binaryValue", it));
        (
            name,
            json!({ "dataType": attribute["DataType"], member: value, "stringListValues": [], "binaryListValues": [] }),
        )
    });
    json!({
        "messageId": message["MessageId"],
        "receiptHandle": message["ReceiptHandle"],
        "body": message["Body"],
        "attributes": message["Attributes"],
        "messageAttributes": attributes.collect::<Value>(),
        "md5OfBody": message["MD5OfBody"],
        "md5OfMessageAttributes": message["MD5OfMessageAttributes"],
        "eventSource": "aws:sqs",
        "eventSourceARN": arn,
        "awsRegion": arn.as_str().and_then(|arn| arn.split(':').nth(3)),
    })
}

/// Returns the messages that a job has finished. Its response is all of its output, or else the last line.
fn successes<'a>(messages: &'a [Value], output: &[u8]) -> Result<Vec<&'a Value>, &'static str> {
    let output = String::from_utf8_lossy(output);
    let last_line = output.trim_end().lines().next_back().unwrap_or_default();
    let response: Value =
        serde_json::from_str(&output).or_else(|_| serde_json::from_str(last_line)).unwrap_or_default();
    // Lambda's runtime emulator answers an exception with the status 200.
    if !response["errorType"].is_null() || !response["errorMessage"].is_null() {
        return Err("the handler has raised an error");
    }
    let failures = match response.get("batchItemFailures") {
        None if output.contains("batchItemFailures") => {
            return Err("its batchItemFailures must be JSON, on the last line of its output");
        }
        None | Some(Value::Null) => &[][..],
        Some(failures) => failures.as_array().ok_or("its batchItemFailures must be a list")?,
    };
    let names = |failure: &Value, message: &Value| failure["itemIdentifier"] == message["MessageId"];
    if !failures.iter().all(|failure| messages.iter().any(|message| names(failure, message))) {
        return Err("an itemIdentifier is not the id of one of its messages");
    }
    Ok(messages.iter().filter(|message| !failures.iter().any(|failure| names(failure, message))).collect())
}

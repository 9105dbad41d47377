//! Reading several topics at once.

use std::collections::BTreeMap;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::{Client, ClientError, Fetched, Reader, ReaderOptions, Topic};

/// The number of responses that may wait for the caller. Each topic's reader also holds one, so one is enough.
const MAX_WAITING: usize = 1;

/// Reads several topics, with a [`Reader`] and a task for each. So it takes as much memory as all the readers together.
/// The tasks end when this is dropped.
pub struct Readers {
    _tasks: JoinSet<()>,
    fetched: mpsc::Receiver<Result<Vec<Fetched>, ClientError>>,
}

impl Readers {
    /// Starts to read the partitions of each topic from the given offsets.
    pub fn start(client: &Client, topics: Vec<(Topic, BTreeMap<i32, i64>)>, options: ReaderOptions) -> Self {
        let (out, fetched) = mpsc::channel(MAX_WAITING);
        let mut tasks = JoinSet::new();
        for (topic, positions) in topics {
            if !positions.is_empty() {
                tasks.spawn(read(Reader::new(client.clone(), topic, positions, options), out.clone()));
            }
        }
        Readers { _tasks: tasks, fetched }
    }

    /// Returns the next records of any topic. Waits until there are some. No record is lost if the caller drops this
    /// future.
    ///
    /// # Errors
    /// Returns the errors of [`Reader::next`]. The topic with the error is no longer read.
    pub async fn next(&mut self) -> Result<Vec<Fetched>, ClientError> {
        match self.fetched.recv().await {
            Some(fetched) => fetched,
            // There is nothing to read, or all readers ended with an error.
            None => std::future::pending().await,
        }
    }
}

async fn read(mut reader: Reader, out: mpsc::Sender<Result<Vec<Fetched>, ClientError>>) {
    loop {
        let fetched = reader.next().await;
        if fetched.as_ref().is_ok_and(Vec::is_empty) {
            continue;
        }
        let is_over = fetched.is_err();
        if out.send(fetched).await.is_err() || is_over {
            return;
        }
    }
}

//! Starts and ends the tasks of mirrors as the cluster image changes.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep_until};

use crate::link::Link;
use crate::service::MirrorService;
use crate::{copy, sync};

/// The interval at which the files with the settings of sources are read again, so that credentials can be rotated.
const FILE_INTERVAL: Duration = Duration::from_secs(5);

/// Runs the mirrors of the cluster image until the broker stops.
pub async fn run(service: Arc<MirrorService>) {
    let (node, mut images) = (service.node(), service.controller.watch());
    let (mut tasks, mut running) = (JoinSet::new(), Vec::<(Arc<Link>, AbortHandle)>::new());
    let mut known_files = Vec::new();
    let mut next_read = Instant::now();
    loop {
        let files: Vec<String> =
            images.borrow_and_update().mirrors().filter_map(|mirror| mirror.definition.source.file.clone()).collect();
        if files != known_files || Instant::now() >= next_read {
            service.mirrors.read_files(node).await;
            known_files = files;
            next_read = Instant::now() + FILE_INTERVAL;
        }
        let links = service.mirrors.links(node);
        for (_, task) in running.extract_if(.., |(link, _)| !links.iter().any(|current| Arc::ptr_eq(current, link))) {
            task.abort();
        }
        for link in links {
            if !running.iter().any(|(started, _)| Arc::ptr_eq(started, &link)) {
                running.push((link.clone(), model::spawn_on(&mut tasks, run_link(service.clone(), link))));
            }
        }
        tokio::select! {
            biased;
            () = node.stop.requested() => break,
            Some(ended) = tasks.join_next() => propagate_panic(ended),
            changed = images.changed() => if changed.is_err() { break },
            () = sleep_until(next_read), if !known_files.is_empty() => {}
        }
    }
    service.mirrors.clear();
}

async fn run_link(service: Arc<MirrorService>, link: Arc<Link>) {
    futures::join!(copy::run(&service, &link), sync::run(&service, &link));
}

/// Passes on the panic of a task, so that the broker reports it as a problem.
pub(crate) fn propagate_panic(ended: Result<(), tokio::task::JoinError>) {
    if let Err(Ok(panic)) = ended.map_err(tokio::task::JoinError::try_into_panic) {
        std::panic::resume_unwind(panic);
    }
}

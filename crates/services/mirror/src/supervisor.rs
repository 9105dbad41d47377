//! Starts and ends the tasks of mirrors as the cluster image changes.

use std::sync::Arc;

use tokio::task::{AbortHandle, JoinSet};

use crate::link::Link;
use crate::{Host, copy, sync};

/// Runs the mirrors of the cluster image until the broker stops.
pub async fn run(host: Arc<dyn Host>) {
    let (node, mut images) = (host.node(), host.node().controller.watch());
    let (mut tasks, mut running) = (JoinSet::new(), Vec::<(Arc<Link>, AbortHandle)>::new());
    loop {
        images.borrow_and_update();
        let links = host.mirrors().links(node);
        for (_, task) in running.extract_if(.., |(link, _)| !links.iter().any(|current| Arc::ptr_eq(current, link))) {
            task.abort();
        }
        for link in links {
            if !running.iter().any(|(started, _)| Arc::ptr_eq(started, &link)) {
                running.push((link.clone(), model::spawn_on(&mut tasks, run_link(host.clone(), link))));
            }
        }
        tokio::select! {
            biased;
            () = node.stop.requested() => break,
            Some(ended) = tasks.join_next() => propagate_panic(ended),
            changed = images.changed() => if changed.is_err() { break },
        }
    }
    host.mirrors().clear();
}

async fn run_link(host: Arc<dyn Host>, link: Arc<Link>) {
    futures::join!(copy::run(&host, &link), sync::run(&*host, &link));
}

/// Passes on the panic of a task, so that the broker reports it as a problem.
pub(crate) fn propagate_panic(ended: Result<(), tokio::task::JoinError>) {
    if let Err(Ok(panic)) = ended.map_err(tokio::task::JoinError::try_into_panic) {
        std::panic::resume_unwind(panic);
    }
}

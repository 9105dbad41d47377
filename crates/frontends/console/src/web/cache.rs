//! Caches a slow response for a few seconds, for the user who requested it.

use std::sync::Arc;
use std::time::Duration;

use http_common::Failure;
use model::{Mutex, spawn};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The last response, and the time at which it was made.
pub(crate) struct ResponseCache<T>(Arc<State<T>>);

struct State<T> {
    last: Mutex<Option<(Instant, Arc<T>)>>,
    /// Held while a response is computed, so that concurrent requests query the cluster only once.
    making: Arc<tokio::sync::Mutex<()>>,
}

impl<T> Default for ResponseCache<T> {
    fn default() -> Self {
        ResponseCache(Arc::new(State { last: Mutex::default(), making: Arc::default() }))
    }
}

impl<T: Send + Sync + 'static> ResponseCache<T> {
    /// Returns the cached response if it is younger than `max_age`, and otherwise waits for a new one. A cached response
    /// that is older than `fresh` is returned too, but is refreshed in the background. `compute` runs to completion even
    /// if the caller is cancelled.
    pub(crate) async fn get<F>(&self, fresh: Duration, max_age: Duration, compute: F) -> Result<Arc<T>, Failure>
    where
        F: Future<Output = Result<T, Failure>> + Send + 'static,
    {
        let state = &self.0;
        if let Some((at, value)) = state.last.lock().clone().filter(|(at, _)| at.elapsed() < max_age) {
            if at.elapsed() >= fresh
                && let Ok(turn) = state.making.clone().try_lock_owned()
            {
                let state = state.clone();
                spawn(async move {
                    let computed = compute.await;
                    // An error clears the cache, so the next request retries and can show the error.
                    *state.last.lock() = computed.ok().map(|value| (Instant::now(), Arc::new(value)));
                    drop(turn);
                });
            }
            return Ok(value);
        }
        let turn = state.making.clone().lock_owned().await;
        if let Some((_, value)) = state.last.lock().clone().filter(|(at, _)| at.elapsed() < fresh) {
            return Ok(value); // another request has made it meanwhile
        }
        let (done, computed) = oneshot::channel();
        let state = state.clone();
        spawn(async move {
            let value = compute.await.map(Arc::new);
            *state.last.lock() = value.clone().ok().map(|value| (Instant::now(), value));
            drop(turn);
            done.send(value).ok(); // the caller may have given up
        });
        computed.await.unwrap_or_else(|_| Err(Failure::Invalid("the page could not be rendered: reload it".to_owned())))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use tokio::time::advance;

    use super::*;

    const FRESH: Duration = Duration::from_secs(2);
    const MAX_AGE: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn a_stale_response_is_returned_immediately_and_refreshed_in_the_background() {
        let (cache, computed) = (ResponseCache::default(), Arc::new(AtomicUsize::new(0)));
        let get = || {
            let computed = computed.clone();
            cache.get(FRESH, MAX_AGE, async move { Ok(computed.fetch_add(1, Relaxed) + 1) })
        };
        assert_eq!((*get().await.unwrap(), *get().await.unwrap()), (1, 1));
        advance(FRESH).await;
        assert_eq!(*get().await.unwrap(), 1, "nobody waits for the new one");
        while computed.load(Relaxed) < 2 {
            tokio::task::yield_now().await;
        }
        tokio::task::yield_now().await;
        assert_eq!(*get().await.unwrap(), 2);
        advance(MAX_AGE).await;
        assert_eq!(*get().await.unwrap(), 3, "an answer this old tells nothing");
    }

    #[tokio::test]
    async fn an_error_is_not_cached() {
        let cache = ResponseCache::default();
        let missing = async { Err(Failure::NoLogin) };
        assert!(cache.get(FRESH, MAX_AGE, missing).await.is_err());
        assert_eq!(*cache.get(FRESH, MAX_AGE, async { Ok(1) }).await.unwrap(), 1);
    }
}

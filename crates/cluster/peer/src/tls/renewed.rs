//! Certificates that are read again when their files may have changed.

use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

use crate::TlsError;

/// The minimum interval between two reads of the certificate files, which new connections trigger. It is short enough
/// for operators who renew certificates, and keeps frequent connection attempts from causing more reads.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// A TLS configuration `T` that is made from files `F`, and made again when they change.
pub struct Renewed<F, T> {
    /// Identifies the certificates in log messages, such as "of the cluster port".
    whose: String,
    current: Mutex<Current<F, T>>,
}

struct Current<F, T> {
    files: F,
    made: T,
    /// The time at which the files were last read. `None` until the first connection, which always reads them, because
    /// the settings may name other files by then.
    looked: Option<Instant>,
    /// The last logged fault of newer certificates that can't be used.
    trouble: String,
}

impl<F: PartialEq, T: Clone> Renewed<F, T> {
    /// Keeps a configuration that was made from these files just now. `whose` follows "the certificates" in logs.
    pub fn new(whose: String, files: F, made: T) -> Self {
        let current = Current { files, made, looked: None, trouble: String::new() };
        Renewed { whose, current: Mutex::new(current) }
    }

    /// Calls `read` on the files that are in use, and returns its result.
    pub fn with<R>(&self, read: impl FnOnce(&F) -> R) -> R {
        read(&self.current.lock().files)
    }

    /// Returns the configuration for the current files, which are read if that was not done lately. If new certificates
    /// can't be used, the fault is logged and the old ones stay in use.
    pub async fn get(
        &self,
        read: impl Future<Output = Result<F, TlsError>>,
        make: impl FnOnce(&F) -> Result<T, TlsError>,
    ) -> T {
        {
            let mut current = self.current.lock();
            if current.looked.is_some_and(|looked| looked.elapsed() < READ_AGAIN_AFTER) {
                return current.made.clone();
            }
            current.looked = Some(Instant::now());
        }
        let read = read.await;
        let mut current = self.current.lock();
        let renewed =
            read.and_then(|files| if files == current.files { Ok(None) } else { Ok(Some((make(&files)?, files))) });
        match renewed {
            Ok(None) => current.trouble.clear(),
            Ok(Some((made, files))) => {
                tracing::info!("the certificates {} were renewed", self.whose);
                (current.made, current.files) = (made, files);
                current.trouble.clear();
            }
            Err(err) if current.trouble != err.to_string() => {
                tracing::error!(%err, "the new certificates {} can't be used; the old ones stay in use", self.whose);
                current.trouble = err.to_string();
            }
            Err(_) => {}
        }
        current.made.clone()
    }
}

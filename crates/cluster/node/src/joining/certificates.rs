//! The certificates of the cluster port: read from files, or generated from the cluster's secret.

use std::io;
use std::path::Path;
use std::sync::Arc;

use config::{ClusterTls, ClusterTlsFiles};
use disk::{Disk, Open};
use model::HostPort;
use peer::{BoxFuture, Credentials, Dialer, PemFile, ReadCredentials, Secret, TlsDialer, TlsError};
use security::pem_lines;

use crate::host::env::Env;

/// The maximum size of a certificate file. A bundle of all public CAs is about a quarter of this.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Returns the dialer for connections to other brokers. It uses TLS if the settings ask for that.
pub(crate) async fn dialer(
    tls: Option<&ClusterTls>,
    secret: &Secret,
    env: &Env,
    own: &HostPort,
) -> Result<Arc<dyn Dialer>, TlsError> {
    let (source, checks_names): (Arc<dyn ReadCredentials>, bool) = match tls {
        None => return Ok(env.dialer.clone()),
        // Anyone with the secret can generate a certificate for any host, so checking the host name would prove
        // nothing.
        Some(ClusterTls::Secret) => (Arc::new(secret.credentials()?), false),
        Some(ClusterTls::Files(tls)) => (Arc::new(Files { tls: tls.clone(), env: env.clone() }), tls.checks_names),
    };
    let dialer = TlsDialer::new(env.dialer.clone(), source, env.clock.clone(), own, checks_names).await?;
    Ok(Arc::new(dialer))
}

/// The files with the certificates, as configured.
struct Files {
    tls: ClusterTlsFiles,
    env: Env,
}

impl ReadCredentials for Files {
    fn read(&self) -> BoxFuture<Result<Credentials, TlsError>> {
        let (tls, env) = (self.tls.clone(), self.env.clone());
        Box::pin(async move {
            let disk = env.disk.clone();
            let read = move || {
                let read = |path| read(&*disk, path).map(|file| PemFile { text: pem_lines(&file.text), ..file });
                Ok(Credentials { chain: read(&tls.chain)?, key: read(&tls.key)?, trusted: read(&tls.trusted)? })
            };
            env.blocking(read).await
        })
    }
}

/// Reads a file with certificates or a key.
pub fn read(disk: &dyn Disk, path: &Path) -> Result<PemFile, TlsError> {
    let name = path.display().to_string();
    match read_bytes(disk, path) {
        Ok(text) => Ok(PemFile { name, text }),
        Err(reason) => Err(TlsError::Unreadable { file: name, reason }),
    }
}

fn read_bytes(disk: &dyn Disk, path: &Path) -> io::Result<Vec<u8>> {
    let file = disk.open(path, Open::Read)?;
    let length = file.len()?;
    if length > MAX_FILE_BYTES {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "it is too large for a certificate file"));
    }
    let mut text = vec![0; usize::try_from(length).unwrap_or(0)];
    file.read_exact_at(&mut text, 0)?;
    Ok(text)
}

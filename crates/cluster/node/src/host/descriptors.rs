//! Divides the file descriptors of this process between segment files and client connections.
//!
//! Segment files come first. A client that is rejected connects again later, but a segment that can't be opened stops
//! the writes to its whole shard.

use log::index_descriptors;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The descriptors for everything else: journal, manifests, threads, other brokers, and files that are open for a
/// moment.
const RESERVED_DESCRIPTORS: usize = 200;

/// The reserve for each core that the broker uses. Its threads take four descriptors each, and it adds connections with brokers.
const RESERVED_PER_CORE: usize = 32;

/// A high limit is divided by this number for a larger reserve, since a large cluster has many connections.
const RESERVED_SHARE: usize = 100;

/// The maximum number of segments that are open at a time. Each may be mapped twice, and the kernel allows 65,530 maps.
const MAX_SEGMENTS: usize = 16_384;

/// The HTTP port gets a quarter of the connections, within these bounds.
const MIN_HTTP_CONNECTIONS: usize = 64;
const MAX_HTTP_CONNECTIONS: usize = 4096;

/// The other ports get these connections even if the limit is so low that they must come from the reserve.
const MIN_CONNECTIONS: usize = 32;

/// The number of connections below which a broker logs a warning at start.
const FEW_CONNECTIONS: usize = 1000;

/// Raises this process's limit of open files to the highest value that it may set, as the JVM and Go programs do. The
/// usual limit exists for programs that use `select`.
pub fn raise_descriptor_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let highest = maximum.into_iter().chain(os::MAX_OPEN_FILES).min();
    if current.unwrap_or(u64::MAX) < highest.unwrap_or(u64::MAX)
        && let Err(err) = setrlimit(Resource::Nofile, Rlimit { current: highest, maximum })
    {
        tracing::warn!(%err, "the limit of open files could not be raised");
    }
}

/// Returns the current limit of open files.
pub(crate) fn limit() -> usize {
    getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
}

/// Returns the number of cores whose reserve takes at most half of a limit.
pub(super) fn max_cores(limit: usize) -> usize {
    (limit / 2 / RESERVED_PER_CORE).max(2)
}

/// The division of the file descriptor limit between segments and connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Descriptors {
    /// The maximum number of segments that are open at a time.
    pub(crate) segments: usize,
    /// The maximum number of clients that are connected at a time, on all ports except the HTTP port.
    pub connections: usize,
    /// The same for the HTTP port. It has its own share, so that it answers health checks while the others are full.
    pub http_connections: usize,
}

impl Descriptors {
    /// Divides the limit of a broker that uses these cores. Segments get half of the descriptors that are not reserved, up to [`MAX_SEGMENTS`] segments.
    /// Connections get the rest.
    pub fn within(limit: usize, cores: usize) -> Self {
        let reserved = RESERVED_DESCRIPTORS.max(limit / RESERVED_SHARE).max(cores * RESERVED_PER_CORE);
        let remaining = limit.saturating_sub(reserved);
        let half = remaining / 2;
        let segments = (half - index_descriptors(half)).clamp(1, MAX_SEGMENTS);
        let all = remaining.saturating_sub(segments + index_descriptors(segments));
        let http_connections = (all / 4).clamp(MIN_HTTP_CONNECTIONS, MAX_HTTP_CONNECTIONS);
        let connections = all.saturating_sub(http_connections).max(MIN_CONNECTIONS);
        Descriptors { segments, connections, http_connections }
    }

    /// Logs a warning if only few clients can connect.
    pub fn warn_if_few_connections(self, limit: usize) {
        let Descriptors { connections, .. } = self;
        if connections < FEW_CONNECTIONS {
            tracing::warn!(
                limit,
                connections,
                "few clients can connect: raise the hard limit of open files (ulimit -Hn, LimitNOFILE=)"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_raised_as_far_as_it_may_be() {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        // The hard limit minus one does not disturb the other tests of this process.
        setrlimit(Resource::Nofile, Rlimit { current: maximum.map(|max| max - 1), maximum }).unwrap();
        raise_descriptor_limit();
        assert_eq!(getrlimit(Resource::Nofile).current, maximum);
    }

    #[test]
    fn files_and_clients_share_what_there_is() {
        let shares = |limit| {
            let Descriptors { segments, connections, http_connections } = Descriptors::within(limit, 2);
            (segments, connections, http_connections)
        };
        assert_eq!(shares(1024), (361, 314, 104));
        assert_eq!(shares(20_000), (9644, 7425, 2475));
        assert_eq!(shares(1 << 20), (16_384, 1_017_355, 4096));
        assert_eq!(shares(256), (25, 32, 64));
        assert_eq!(shares(100), (1, 32, 64));
    }

    #[test]
    fn many_cores_take_up_to_half_of_a_low_limit() {
        let Descriptors { segments, connections, http_connections } = Descriptors::within(1024, max_cores(1024));
        let shared = segments + index_descriptors(segments) + connections + http_connections;
        assert_eq!((max_cores(1024), shared), (16, 512));
    }
}

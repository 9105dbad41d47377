//! Recognizes topic viewers, whose fetches from a queue would lock its records and release those that workers hold.
//!
//! A viewer sends the same requests as a worker that uses `assign()`, so only its client id distinguishes it. This
//! prevents accidents, and is not access control. `docs/queues.md` lists the same ids.

/// A topic viewer, classified by its reaction to a failed fetch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Viewer {
    /// Reports the error and stops.
    StopsOnError,
    /// Logs the error and fetches again until it reaches the end offset. So ListOffsets shows it an empty queue, and
    /// its fetches fail only after their maximum wait.
    RetriesOnError,
}

impl Viewer {
    /// Returns the viewer that uses this client id by default.
    pub fn of(client_id: Option<&str>) -> Option<Viewer> {
        match client_id? {
            "redpanda-console" => Some(Viewer::RetriesOnError),
            "tidelog-console" | "kafdrop-consumer" => Some(Viewer::StopsOnError),
            id if id.starts_with("kafbat-ui-consumer-") || id.starts_with("kafka-ui-consumer-") => {
                Some(Viewer::StopsOnError)
            }
            _ => None,
        }
    }
}

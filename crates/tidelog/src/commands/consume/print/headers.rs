//! The headers of a record as text.

use std::io::{self, Write};

use record::RecordView;

/// The text for a missing key or value, as in Kafka's console consumer.
pub(super) const NULL: &[u8] = b"null";

/// Prints headers as `key=value,key=value`.
pub(super) fn write_headers(out: &mut impl Write, record: &RecordView<'_>) -> io::Result<()> {
    for (place, header) in record.headers.iter().enumerate() {
        out.write_all(if place == 0 { b"" } else { b"," })?;
        out.write_all(header.key)?;
        out.write_all(b"=")?;
        out.write_all(header.value.unwrap_or(NULL))?;
    }
    Ok(())
}

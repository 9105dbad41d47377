//! The codecs of record batches, and decompression with a limit that no input can exceed.

mod compress;
mod inflate;
mod lz4;
mod snappy;
mod zstd_stream;

use std::fmt;
use std::str::FromStr;

pub use compress::Codec;
pub(crate) use compress::{compress, compress_from};
pub use inflate::decompress;
pub(crate) use inflate::{Inflater, with_scratch};

/// The compression of a batch's records.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    /// The gzip format (RFC 1952).
    Gzip,
    /// Snappy blocks in the frame format of the Java library xerial.
    Snappy,
    /// The LZ4 frame format.
    Lz4,
    /// The Zstandard format (RFC 8878), for Produce 7 and Fetch 10 or later (KIP-110).
    Zstd,
}

impl Compression {
    /// All values of this type.
    pub const ALL: [Compression; 5] =
        [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];

    /// Returns the name as in the setting `compression.type`. The exception is `none`, which this setting calls
    /// `uncompressed`.
    pub fn name(self) -> &'static str {
        match self {
            Compression::None => "none",
            Compression::Gzip => "gzip",
            Compression::Snappy => "snappy",
            Compression::Lz4 => "lz4",
            Compression::Zstd => "zstd",
        }
    }
}

impl fmt::Display for Compression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The name is not that of a compression type.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("'{0}' is not a compression type: use none, gzip, snappy, lz4 or zstd")]
pub struct UnknownCompressionName(String);

impl FromStr for Compression {
    type Err = UnknownCompressionName;

    fn from_str(name: &str) -> Result<Self, UnknownCompressionName> {
        match name {
            "uncompressed" => Ok(Compression::None),
            _ => Self::ALL
                .into_iter()
                .find(|codec| codec.name() == name)
                .ok_or_else(|| UnknownCompressionName(name.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests;

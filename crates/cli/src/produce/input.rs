//! Opening and reading the input: files, and standard input.

use std::io;

use client::os_error_message;
use record_text::MAX_LINE_BYTES;
use text_file::{Encoding, InvalidText, Utf16Decoder};
use tokio::fs::File;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

use crate::Failure;

/// The size of one read.
const READ_BYTES: usize = 256 * 1024;

/// The name of standard input in errors.
pub(super) const STANDARD_INPUT: &str = "standard input";

/// The size limit of a whole file as one record. Memory holds several copies of it.
const MAX_WHOLE_BYTES: u64 = MAX_LINE_BYTES as u64;

/// An open file, or standard input.
pub(crate) struct Input {
    pub(super) name: String,
    pub(super) bytes: BufReader<Box<dyn AsyncRead + Send + Unpin>>,
    /// The size, if it is known.
    pub(super) size_bytes: Option<u64>,
    /// The converter for input in UTF-16.
    pub(super) utf16: Option<Utf16Decoder>,
}

/// Opens all files, or standard input if there are none.
pub(super) async fn open_all(files: &[String]) -> Result<Vec<Input>, Failure> {
    if files.is_empty() {
        return Ok(vec![standard_input()]);
    }
    let mut inputs = Vec::new();
    for name in files {
        inputs.push(match name.as_str() {
            "-" => standard_input(),
            _ => open(name).await.map_err(|err| {
                let is_text = err.kind() == io::ErrorKind::NotFound && !name.contains('/');
                let hint =
                    if is_text { "; to send a string, pipe it in: echo hello | tidelog produce TOPIC" } else { "" };
                format!("cannot read {name}: {}{hint}", os_error_message(&err))
            })?,
        });
    }
    Ok(inputs)
}

pub(crate) fn standard_input() -> Input {
    let size_bytes = std::fs::metadata("/dev/stdin").ok().filter(std::fs::Metadata::is_file).map(|file| file.len());
    Input { name: STANDARD_INPUT.to_owned(), bytes: buffered(tokio::io::stdin()), size_bytes, utf16: None }
}

async fn open(name: &str) -> io::Result<Input> {
    let file = File::open(name).await?;
    let about = file.metadata().await?;
    if about.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    let size_bytes = about.is_file().then_some(about.len());
    Ok(Input { name: name.to_owned(), bytes: buffered(file), size_bytes, utf16: None })
}

fn buffered(bytes: impl AsyncRead + Send + Unpin + 'static) -> BufReader<Box<dyn AsyncRead + Send + Unpin>> {
    BufReader::with_capacity(READ_BYTES, Box::new(bytes))
}

impl Input {
    /// Returns an input with the text of an argument.
    pub(crate) fn of_argument(text: &str) -> Self {
        let bytes = BufReader::with_capacity(1, Box::new(io::Cursor::new(text.to_owned())) as Box<_>);
        Input { name: "the message".to_owned(), bytes, size_bytes: None, utf16: None }
    }

    pub(super) fn is_standard_input(&self) -> bool {
        self.name == STANDARD_INPUT
    }

    /// Detects the encoding, and skips a byte order mark, which does not belong to the first record.
    ///
    /// # Errors
    /// Fails for UTF-32, and for UTF-16 without a mark, which may also be binary data.
    pub(super) async fn detect_encoding(&mut self) -> Result<(), Failure> {
        let name = &self.name;
        let start =
            self.bytes.fill_buf().await.map_err(|err| format!("cannot read {name}: {}", os_error_message(&err)))?;
        let (encoding, mark_bytes) = Encoding::detect(start);
        match encoding {
            Encoding::Utf8 => {}
            Encoding::Utf16(order) if mark_bytes > 0 => self.utf16 = Some(Utf16Decoder::new(order)),
            Encoding::Utf16(_) => {
                let hint = "convert it with `iconv -f UTF-16LE -t UTF-8` (or UTF-16BE), or use --whole";
                return Err(format!("{name} is in UTF-16 without a byte order mark: {hint}").into());
            }
            Encoding::Utf32 => return Err(format!("cannot read {name}: {}", InvalidText::Utf32).into()),
        }
        self.bytes.consume(mark_bytes);
        Ok(())
    }

    /// Reads the whole input.
    pub(super) async fn read_whole(self) -> Result<Vec<u8>, Failure> {
        let name = self.name;
        let mut all = Vec::new();
        let read = self.bytes.take(MAX_WHOLE_BYTES + 1).read_to_end(&mut all).await;
        read.map_err(|err| format!("cannot read {name}: {}", os_error_message(&err)))?;
        if all.len() as u64 > MAX_WHOLE_BYTES {
            return Err(
                format!("{name} is longer than {MAX_WHOLE_BYTES} bytes, this command's limit for a record").into()
            );
        }
        Ok(all)
    }
}

//! Decompresses Zstandard frames, one after the other, with a context that is reused.

use zstd::zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective, get_error_name};

/// A decompression context and its state.
///
/// The header of a frame states the window size, up to 128 MiB. This is the default limit of the format and of the Java
/// library, and producers use it at level 22. The context reserves this much address space, but uses only as much
/// memory as was decompressed.
#[derive(Default)]
pub(super) struct ZstdFrames {
    context: Option<DCtx<'static>>,
    within_frame: bool,
}

impl ZstdFrames {
    pub(super) fn restart(&mut self) {
        self.within_frame = false;
        if let Some(context) = &mut self.context
            && context.reset(ResetDirective::SessionOnly).is_err()
        {
            self.context = None;
        }
    }

    pub(super) fn release_if_larger_than(&mut self, bytes: usize) {
        if self.context.as_ref().is_some_and(|context| context.sizeof() > bytes) {
            self.context = None;
        }
    }

    /// Decompresses `input` until `out` is full or `input` ends, and advances `input`. Returns the number of bytes
    /// written, or 0 at the end.
    pub(super) fn next(&mut self, input: &mut &[u8], out: &mut [u8]) -> Result<usize, String> {
        let context = self.context.get_or_insert_with(DCtx::create);
        let mut output = OutBuffer::around(out);
        // The context leaves some input unconsumed as long as it has buffered output that didn't fit.
        while output.pos() < output.capacity() && !input.is_empty() {
            let mut source = InBuffer::around(input);
            let hint =
                context.decompress_stream(&mut output, &mut source).map_err(|code| get_error_name(code).to_owned())?;
            let consumed = source.pos();
            *input = &input[consumed..];
            self.within_frame = hint != 0;
        }
        if output.pos() == 0 && self.within_frame {
            return Err("the last frame is cut short".to_owned());
        }
        Ok(output.pos())
    }
}

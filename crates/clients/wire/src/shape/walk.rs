//! Walks a body along the shape of its version, and rejects counts and lengths for which the decoder would reserve too
//! much memory.

use model::limits::MAX_ARRAY_ELEMENTS;

use super::Reader;
use crate::Fault;

/// The longest string that Kafka allows, also in compact versions.
const MAX_STRING_BYTES: usize = i16::MAX as usize;

/// The memory for the first unknown tagged field of a section, which is a node of a map.
const FIRST_TAG_MEMORY_BYTES: usize = 512;
/// The memory for each further unknown tagged field.
const TAG_MEMORY_BYTES: usize = 64;

/// The shape of a message in one version.
#[derive(Debug)]
pub(super) struct Shape {
    steps: Vec<Step>,
    flexible: bool,
}

/// One step of the walk.
#[derive(Debug)]
pub(super) enum Step {
    /// Skips fixed-size fields. Adjacent fields are merged into one step.
    Skip(usize),
    Str {
        nullable: bool,
    },
    Bytes {
        nullable: bool,
    },
    Array(Box<Array>),
    /// A struct that may be null.
    Option(Vec<Step>),
    /// The known tagged fields, by their tags.
    Tags(Vec<(u32, Vec<Step>)>),
}

/// An array, with the sizes of its elements.
#[derive(Debug)]
pub(super) struct Array {
    pub(super) nullable: bool,
    /// The steps of one element.
    pub(super) each: Vec<Step>,
    /// The minimum encoded size of an element.
    pub(super) min_bytes: usize,
    /// The in-memory size of a decoded element, possibly slightly overestimated.
    pub(super) memory_bytes: usize,
    /// The in-memory size of an element in the newest form, if it is copied to that form after decoding, else 0.
    pub(super) upgraded_bytes: usize,
}

/// The state of a walk through one body.
struct Walk<'r, 'b> {
    reader: &'r mut Reader<'b>,
    flexible: bool,
    /// The memory that the decoder may still reserve.
    memory_bytes: usize,
}

impl Shape {
    pub(super) fn new(steps: Vec<Step>, flexible: bool) -> Self {
        Shape { steps, flexible }
    }

    #[cfg(test)]
    pub(super) fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Walks the whole message. Its decoded form may take `memory_bytes`. Afterwards, `reader` is at the end of the
    /// message.
    pub(super) fn walk(&self, reader: &mut Reader<'_>, memory_bytes: usize) -> Result<(), Fault> {
        Walk { reader, flexible: self.flexible, memory_bytes }.steps(&self.steps)
    }
}

impl Walk<'_, '_> {
    fn steps(&mut self, steps: &[Step]) -> Result<(), Fault> {
        for step in steps {
            match step {
                Step::Skip(bytes) => self.reader.skip(*bytes)?,
                Step::Str { nullable } => self.string(*nullable)?,
                Step::Bytes { nullable } => self.bytes(*nullable)?,
                Step::Array(array) => self.array(array)?,
                Step::Option(steps) => match self.reader.int8()? {
                    -1 => {}
                    1 => self.steps(steps)?,
                    _ => return Err(Fault::Null),
                },
                Step::Tags(known) => self.tags(known)?,
            }
        }
        Ok(())
    }

    fn string(&mut self, nullable: bool) -> Result<(), Fault> {
        let length = if self.flexible { self.compact()? } else { length(i32::from(self.reader.int16()?))? };
        match length {
            Some(length) if length > MAX_STRING_BYTES => Err(Fault::LongString),
            Some(length) => self.reader.skip(length),
            None if nullable => Ok(()),
            None => Err(Fault::Null),
        }
    }

    fn bytes(&mut self, nullable: bool) -> Result<(), Fault> {
        match self.length()? {
            Some(length) => self.reader.skip(length),
            None if nullable => Ok(()),
            None => Err(Fault::Null),
        }
    }

    fn array(&mut self, array: &Array) -> Result<(), Fault> {
        let count = match self.length()? {
            Some(count) => count,
            None if array.nullable => return Ok(()),
            None => return Err(Fault::Null),
        };
        if count > self.reader.remaining() / array.min_bytes {
            return Err(Fault::Count);
        }
        if count > MAX_ARRAY_ELEMENTS {
            return Err(Fault::TooManyElements);
        }
        self.spend(count * (array.memory_bytes + array.upgraded_bytes))?;
        if let [Step::Skip(bytes)] = array.each[..] {
            return self.reader.skip(count * bytes);
        }
        (0..count).try_for_each(|_| self.steps(&array.each))
    }

    /// Walks a tagged section. The decoder reads a known field by its type and ignores the field's size, so both must
    /// agree.
    fn tags(&mut self, known: &[(u32, Vec<Step>)]) -> Result<(), Fault> {
        let mut cost = FIRST_TAG_MEMORY_BYTES;
        for _ in 0..self.reader.tag_count()? {
            let tag = self.reader.tag()?;
            let size = self.reader.varint()? as usize;
            if let Some((_, steps)) = known.iter().find(|(known, _)| *known == tag) {
                let start = self.reader.position();
                self.steps(steps)?;
                if self.reader.position() - start != size {
                    return Err(Fault::TagSize);
                }
            } else {
                self.spend(cost)?;
                cost = TAG_MEMORY_BYTES;
                self.reader.skip(size)?;
            }
        }
        Ok(())
    }

    /// Counts memory that the decoder will reserve. Returns an error if the limit is exceeded.
    fn spend(&mut self, memory_bytes: usize) -> Result<(), Fault> {
        self.memory_bytes = self.memory_bytes.checked_sub(memory_bytes).ok_or(Fault::TooManyElements)?;
        Ok(())
    }

    fn length(&mut self) -> Result<Option<usize>, Fault> {
        if self.flexible { self.compact() } else { length(self.reader.int32()?) }
    }

    fn compact(&mut self) -> Result<Option<usize>, Fault> {
        Ok((self.reader.varint()? as usize).checked_sub(1))
    }
}

/// Converts a length that is not compact, where -1 is null.
fn length(length: i32) -> Result<Option<usize>, Fault> {
    match length {
        -1 => Ok(None),
        length => usize::try_from(length).map(Some).map_err(|_| Fault::Null),
    }
}

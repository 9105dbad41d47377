//! Parses the shape notation for one version. A shape is the layout of a request's fields. It is used to validate a
//! body before decoding, and to compute the memory that decoding needs. `shape.rs` explains the notation.
//!
//! The shape definitions are part of this crate, and a test parses every entry in every version, so a syntax error
//! panics. Another test compares the sizes assumed here, such as 32 bytes for a string, with those of the decoded
//! types.

use super::walk::{Array, Shape, Step};
use crate::Versions;

/// Parses an entry for `version`. `upgraded_bytes` is the in-memory size of an array element in the newest form, if the
/// elements are copied to that form after decoding, else 0. Numbers have the same size in all forms.
pub(super) fn parse(text: &str, version: i16, flexible: bool, upgraded_bytes: usize) -> Shape {
    let mut parser = Parser { rest: text, version, flexible, upgraded_bytes };
    let fields = parser.fields();
    assert!(parser.rest.is_empty(), "unread shape: {}", parser.rest);
    Shape::new(fields.steps, flexible)
}

/// The state of a parser: the rest of the text, and the version that it is read for.
struct Parser<'a> {
    rest: &'a str,
    version: i16,
    flexible: bool,
    upgraded_bytes: usize,
}

/// A sequence of fields.
#[derive(Default)]
struct Fields {
    steps: Vec<Step>,
    /// The minimum encoded size of the fields.
    min_bytes: usize,
    /// The in-memory size of the decoded fields. It includes the fields of all versions, since the types have them all.
    memory_bytes: usize,
}

/// A parsed field, before its version range and nullability are applied.
struct Field {
    fields: Fields,
    /// Converts the field to its nullable form.
    nullable: fn(Fields) -> Fields,
}

/// The size of a `Vec`, excluding its elements.
const VEC_BYTES: usize = 24;

/// The in-memory size of a string or bytes field, which points into the request.
const SLICE_BYTES: usize = 32;

impl Parser<'_> {
    /// Parses fields up to a closing brace or the end, with the tagged section at their end.
    fn fields(&mut self) -> Fields {
        let mut all = Fields::default();
        let mut tagged = Vec::new();
        loop {
            self.rest = self.rest.trim_start();
            if self.rest.is_empty() || self.rest.starts_with('}') {
                break;
            }
            let field = self.field();
            let nullable = self.eat('?') && self.versions().contains(self.version);
            let present = !self.eat('@') || self.versions().contains(self.version);
            let tag = if self.eat('#') { Some(self.number() as u32) } else { None };
            let Field { fields, nullable: make_nullable } = field;
            let fields = if nullable { make_nullable(fields) } else { fields };
            all.memory_bytes += fields.memory_bytes;
            match tag {
                _ if !present => {}
                Some(tag) => tagged.push((tag, fields.steps)),
                None => all.append(fields),
            }
        }
        if self.flexible {
            all.push(Step::Tags(tagged), 1);
        }
        all.memory_bytes += 24; // the map of unknown tagged fields
        all.memory_bytes = all.memory_bytes.next_multiple_of(8);
        all
    }

    fn field(&mut self) -> Field {
        match self.rest.as_bytes()[0] {
            b'[' => self.array(),
            b'{' => self.structure(),
            _ => self.primitive(),
        }
    }

    fn array(&mut self) -> Field {
        self.expect('[');
        let each = self.field().fields;
        self.expect(']');
        let upgraded_bytes = match each.steps[..] {
            [Step::Skip(bytes)] => bytes.min(self.upgraded_bytes),
            _ => self.upgraded_bytes,
        };
        let array = Array {
            nullable: false,
            min_bytes: each.min_bytes.max(1),
            memory_bytes: each.memory_bytes,
            upgraded_bytes,
            each: each.steps,
        };
        let min_bytes = if self.flexible { 1 } else { 4 };
        let nullable = |mut fields: Fields| {
            if let Some(Step::Array(array)) = fields.steps.first_mut() {
                array.nullable = true;
            }
            fields
        };
        Field { fields: Fields::one(Step::Array(Box::new(array)), min_bytes, VEC_BYTES), nullable }
    }

    fn structure(&mut self) -> Field {
        self.expect('{');
        let fields = self.fields();
        self.expect('}');
        let nullable = |fields: Fields| {
            let memory_bytes = fields.memory_bytes + 8; // an `Option` may take a word more than its content
            Fields::one(Step::Option(fields.steps), 1, memory_bytes)
        };
        Field { fields, nullable }
    }

    fn primitive(&mut self) -> Field {
        let end = self.rest.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(self.rest.len());
        let (name, rest) = self.rest.split_at(end);
        self.rest = rest;
        // The lengths of an empty string and of empty bytes on the wire.
        let (str_bytes, bytes_bytes) = if self.flexible { (1, 1) } else { (2, 4) };
        let fixed = |bytes| Fields::one(Step::Skip(bytes), bytes, bytes);
        let fields = match name {
            "i8" => fixed(1),
            "i16" => fixed(2),
            "i32" => fixed(4),
            "i64" => fixed(8),
            "uuid" => fixed(16),
            "str" => Fields::one(Step::Str { nullable: false }, str_bytes, SLICE_BYTES),
            "bytes" => Fields::one(Step::Bytes { nullable: false }, bytes_bytes, SLICE_BYTES),
            other => panic!("{other} is not a shape"),
        };
        let nullable = |mut fields: Fields| {
            match fields.steps.first_mut() {
                Some(Step::Str { nullable } | Step::Bytes { nullable }) => *nullable = true,
                step => panic!("{step:?} can't be null"),
            }
            fields
        };
        Field { fields, nullable }
    }

    /// Parses a range of versions, such as `7+`, `2-4` or `6`. No range means all versions.
    fn versions(&mut self) -> Versions {
        if !self.rest.starts_with(|c: char| c.is_ascii_digit()) {
            return Versions { min: 0, max: i16::MAX };
        }
        let min = self.number();
        let max = match () {
            () if self.eat('+') => i16::MAX,
            () if self.eat('-') => self.number(),
            () => min,
        };
        Versions { min, max }
    }

    fn number(&mut self) -> i16 {
        let end = self.rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(self.rest.len());
        let (digits, rest) = self.rest.split_at(end);
        self.rest = rest;
        digits.parse().expect("a number stands here in every shape")
    }

    fn eat(&mut self, mark: char) -> bool {
        let rest = self.rest.strip_prefix(mark);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn expect(&mut self, mark: char) {
        assert!(self.eat(mark), "{mark} is missing at: {}", self.rest);
    }
}

impl Fields {
    fn one(step: Step, min_bytes: usize, memory_bytes: usize) -> Self {
        Fields { steps: vec![step], min_bytes, memory_bytes }
    }

    fn append(&mut self, fields: Fields) {
        self.min_bytes += fields.min_bytes;
        for step in fields.steps {
            self.push(step, 0);
        }
    }

    fn push(&mut self, step: Step, min_bytes: usize) {
        self.min_bytes += min_bytes;
        match (self.steps.last_mut(), step) {
            (Some(Step::Skip(before)), Step::Skip(more)) => *before += more,
            (_, step) => self.steps.push(step),
        }
    }
}

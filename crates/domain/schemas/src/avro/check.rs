//! Avro's "Schema Resolution" rules: whether a reader schema can read data written with a different writer schema.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::{Avro, Body, Field, Kind, Named, Type};
use crate::difference::Difference;

/// The maximum number of differences to report. Unrelated schemas would produce too many to be useful.
const MAX_DIFFERENCES: usize = 100;

/// The maximum depth of nested types to compare. A chain of types referenced by name could otherwise overflow the
/// stack.
const MAX_DEPTH: usize = 400;

/// The maximum work of a check, in types, fields and symbols. The work is linear, unless many union branches have the
/// same name in different namespaces.
const MAX_STEPS: usize = 2_000_000;

/// The number of steps that a pair of named types costs, besides its fields or symbols.
const STEPS_PER_PAIR: usize = 16;

impl Avro {
    /// Returns the reasons why this schema can't read data written with `writer`. Empty if they are compatible.
    pub(crate) fn unreadable(&self, writer: &Avro) -> Vec<Difference> {
        let mut check =
            Check { reader: self, writer, known: BTreeMap::new(), unions: BTreeMap::new(), depth: 0, steps: 0 };
        let mut found = Vec::new();
        check.types(&self.root, &writer.root, "", &mut found);
        if check.steps > MAX_STEPS {
            let reason = "the schemas are too complex to compare; give the types in their unions distinct names";
            return vec![Difference::new("TYPE_MISMATCH", "", reason)];
        }
        found.truncate(MAX_DIFFERENCES);
        found
    }
}

struct Check<'a> {
    reader: &'a Avro,
    writer: &'a Avro,
    /// The cached result for each pair of named types. A pair that is still being compared is assumed to be compatible,
    /// so that the check terminates for recursive types.
    known: BTreeMap<(usize, usize), bool>,
    /// The index of each union in the reader schema, by the address of its branches.
    unions: BTreeMap<*const Type, Rc<UnionIndex<'a>>>,
    /// The current nesting depth, in types.
    depth: usize,
    steps: usize,
}

/// The branches of a reader's union, by the types that they might read.
#[derive(Default)]
struct UnionIndex<'a> {
    unnamed: Vec<&'a Type>,
    /// By full name, and by each alias.
    by_full_name: BTreeMap<String, Vec<&'a Type>>,
    by_short_name: BTreeMap<&'a str, Vec<&'a Type>>,
}

impl<'a> UnionIndex<'a> {
    fn new(avro: &'a Avro, branches: &'a [Type]) -> Self {
        let mut index = UnionIndex::default();
        for branch in branches {
            let Kind::Named(at) = branch.kind else {
                index.unnamed.push(branch);
                continue;
            };
            let named = &avro.named[at];
            index.by_short_name.entry(&named.name).or_default().push(branch);
            for name in named.aliases.iter().cloned().chain([named.full_name()]) {
                index.by_full_name.entry(name).or_default().push(branch);
            }
        }
        index
    }

    /// Returns the branches that might read a type, with the best match first. `named` is its definition, if any.
    fn candidates(&self, named: Option<&Named>) -> impl Iterator<Item = &'a Type> {
        let lists = match named {
            Some(named) => [self.by_full_name.get(&named.full_name()), self.by_short_name.get(named.name.as_str())],
            None => [Some(&self.unnamed), None],
        };
        lists.into_iter().flatten().flatten().copied()
    }
}

impl<'a> Check<'a> {
    fn types(&mut self, reader: &'a Type, writer: &'a Type, path: &str, found: &mut Vec<Difference>) {
        self.steps += 1;
        if self.steps > MAX_STEPS {
            return;
        }
        if self.depth == MAX_DEPTH {
            return found.push(Difference::new("TYPE_MISMATCH", path, "the types are nested too deeply to compare"));
        }
        self.depth += 1;
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(written)) => self.writer_union(reader, written, path, found),
            (Kind::Union(read), _) => self.reader_union(read, writer, path, found),
            (Kind::Array(reader), Kind::Array(writer)) => self.types(reader, writer, &format!("{path}/items"), found),
            (Kind::Map(reader), Kind::Map(writer)) => self.types(reader, writer, &format!("{path}/values"), found),
            (Kind::Named(read), Kind::Named(written)) => match self.known.get(&(*read, *written)) {
                Some(true) => {}
                Some(false) => found.push(self.mismatch(reader, writer, path)),
                None => {
                    self.known.insert((*read, *written), true);
                    let before = found.len();
                    self.named(&self.reader.named[*read], &self.writer.named[*written], path, found);
                    self.known.insert((*read, *written), found.len() == before);
                }
            },
            (reader_kind, writer_kind) if promotes(writer_kind, reader_kind) => {}
            _ => found.push(self.mismatch(reader, writer, path)),
        }
        self.depth -= 1;
    }

    /// The reader must be able to read each branch.
    fn writer_union(&mut self, reader: &'a Type, written: &'a [Type], path: &str, found: &mut Vec<Difference>) {
        let limit = found.len() + MAX_DIFFERENCES;
        for (index, branch) in written.iter().enumerate() {
            let path = if matches!(reader.kind, Kind::Union(_)) { format!("{path}/{index}") } else { path.to_owned() };
            self.types(reader, branch, &path, found);
            if found.len() >= limit {
                return;
            }
        }
    }

    /// One branch must be able to read the writer's type.
    fn reader_union(&mut self, read: &'a [Type], writer: &'a Type, path: &str, found: &mut Vec<Difference>) {
        let index = self.unions.entry(read.as_ptr()).or_insert_with(|| Rc::new(UnionIndex::new(self.reader, read)));
        let index = Rc::clone(index);
        let named = if let Kind::Named(at) = writer.kind { Some(&self.writer.named[at]) } else { None };
        let mut reasons = Vec::new();
        for branch in index.candidates(named) {
            let mut differences = Vec::new();
            self.types(branch, writer, path, &mut differences);
            if differences.is_empty() {
                return;
            }
            // The differences in a branch with the same name are more helpful than "missing union branch".
            if named.is_some() && reasons.is_empty() {
                reasons = differences;
            }
        }
        if reasons.is_empty() {
            let name = self.writer.name_of(writer);
            let reason =
                format!("the union in the {{reader}} schema has no type for {name}, which the {{writer}} schema has");
            reasons.push(Difference::new("MISSING_UNION_BRANCH", path, reason));
        }
        found.append(&mut reasons);
    }

    fn mismatch(&self, reader: &Type, writer: &Type, path: &str) -> Difference {
        let (read, written) = (self.reader.name_of(reader), self.writer.name_of(writer));
        let reason = format!("the {{reader}} schema has {read}, and can't read the {written} of the {{writer}} schema");
        Difference::new("TYPE_MISMATCH", path, reason)
    }

    fn named(&mut self, reader: &'a Named, writer: &'a Named, path: &str, found: &mut Vec<Difference>) {
        self.steps += STEPS_PER_PAIR + reader.aliases.len();
        let is_same_body = std::mem::discriminant(&reader.body) == std::mem::discriminant(&writer.body);
        if is_same_body && !has_same_name(reader, writer) {
            let (read, written) = (reader.full_name(), writer.full_name());
            let reason = format!(
                "the {{reader}} schema has the name {read} where the {{writer}} schema has {written}; add it as an \
                 alias"
            );
            found.push(Difference::new("NAME_MISMATCH", &format!("{path}/name"), reason));
        }
        match (&reader.body, &writer.body) {
            (Body::Record { fields: read, .. }, Body::Record { fields: written, .. }) => {
                self.fields(read, written, path, found);
            }
            (Body::Enum { indexes, default, .. }, Body::Enum { symbols: written, .. }) => {
                self.steps += written.len();
                let missing: Vec<&str> =
                    written.iter().filter(|it| !indexes.contains_key(*it)).map(String::as_str).collect();
                if !missing.is_empty() && default.is_none() {
                    let (missing, name) = (missing.join(", "), reader.full_name());
                    let reason = format!(
                        "{name} in the {{reader}} schema lacks {missing} of the {{writer}} schema, and has no default"
                    );
                    found.push(Difference::new("MISSING_ENUM_SYMBOLS", &format!("{path}/symbols"), reason));
                }
            }
            (Body::Fixed { size }, Body::Fixed { size: written }) if size != written => {
                let reason = format!(
                    "{} has {size} bytes in the {{reader}} schema, and {written} in the {{writer}} schema",
                    reader.full_name()
                );
                found.push(Difference::new("FIXED_SIZE_MISMATCH", &format!("{path}/size"), reason));
            }
            (Body::Fixed { .. }, Body::Fixed { .. }) => {}
            _ => {
                let (read, written) = (reader.full_name(), writer.full_name());
                let reason = format!(
                    "{read} in the {{reader}} schema is of another type than {written} in the {{writer}} schema"
                );
                found.push(Difference::new("TYPE_MISMATCH", path, reason));
            }
        }
    }

    fn fields(&mut self, read: &'a [Field], written: &'a [Field], path: &str, found: &mut Vec<Difference>) {
        self.steps += written.len();
        let limit = found.len() + MAX_DIFFERENCES;
        let by_name: BTreeMap<&str, &Field> = written.iter().map(|field| (field.name.as_str(), field)).collect();
        for (place, field) in read.iter().enumerate() {
            if found.len() >= limit {
                return;
            }
            self.steps += 1 + field.aliases.len();
            let path = format!("{path}/fields/{place}");
            let names = [&field.name].into_iter().chain(&field.aliases);
            match names.into_iter().find_map(|name| by_name.get(name.as_str())) {
                Some(writer) => self.types(&field.kind, &writer.kind, &format!("{path}/type"), found),
                None if field.default.is_some() => {}
                None => {
                    let reason = format!(
                        "the field '{}' in the {{reader}} schema has no default, and is missing in the {{writer}} schema",
                        field.name
                    );
                    found.push(Difference::new("READER_FIELD_MISSING_DEFAULT_VALUE", &path, reason));
                }
            }
        }
    }
}

/// The namespace may differ: Avro's Java library compares names without it.
fn has_same_name(reader: &Named, writer: &Named) -> bool {
    reader.name == writer.name || reader.aliases.contains(&writer.full_name())
}

/// Returns true if `from` is the same primitive type as `to`, or can be promoted to it.
fn promotes(from: &Kind, to: &Kind) -> bool {
    use Kind::{Bytes, Double, Float, Int, Long, String};
    match (from, to) {
        (Int, Long | Float | Double) | (Long, Float | Double) | (Float, Double) => true,
        (String, Bytes) | (Bytes, String) => true,
        (from, to) => {
            !matches!(from, Kind::Named(_) | Kind::Array(_) | Kind::Map(_))
                && std::mem::discriminant(from) == std::mem::discriminant(to)
        }
    }
}

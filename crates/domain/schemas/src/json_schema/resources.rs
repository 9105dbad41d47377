//! Resolving `$ref`. A resource is a document, or a subschema with an `$id`. It is the base for the references in it.

use std::collections::BTreeMap;

use super::keywords::{self, Draft};
use super::uri;
use super::value::Value;

/// The maximum length of a resolved `$id`. Each relative reference copies its base, so a longer `$id` is ignored.
const MAX_ID_BYTES: usize = 4096;

pub(super) struct Resource<'a> {
    uri: String,
    pub(super) root: &'a Value,
    pub(super) draft: Draft,
    anchors: BTreeMap<String, &'a Value>,
    /// The subschemas with a `$dynamicAnchor`. `$recursiveAnchor` is a dynamic anchor with an empty name.
    pub(super) dynamic_anchors: BTreeMap<&'a str, &'a Value>,
}

/// A subschema, with the index of its resource.
#[derive(Clone, Copy)]
pub(super) struct Location<'a> {
    pub(super) resource: usize,
    pub(super) schema: &'a Value,
}

#[derive(Default)]
pub(super) struct Resources<'a> {
    pub(super) all: Vec<Resource<'a>>,
    /// The number of resources in the main document. They come first.
    pub(super) main_count: usize,
    by_uri: BTreeMap<String, usize>,
    /// The referenced documents, by the names of their references.
    by_name: BTreeMap<&'a str, usize>,
    by_address: BTreeMap<usize, usize>,
}

impl<'a> Resources<'a> {
    pub(super) fn new(main: &'a Value, references: &'a [(&'a str, Value)]) -> Self {
        let mut resources = Resources::default();
        resources.add_document(String::new(), main, Draft::Unspecified);
        resources.main_count = resources.all.len();
        for (name, document) in references {
            let name = uri::split_fragment(name).0;
            resources.by_name.entry(name).or_insert(resources.all.len());
            resources.add_document(uri::resolve(&resources.all[0].uri, name), document, resources.all[0].draft);
        }
        resources
    }

    fn add_document(&mut self, uri: String, root: &'a Value, inherited: Draft) {
        let draft = draft_of(root).unwrap_or(inherited);
        // Documents often have the keyword of another draft, or have it beside a `$ref`.
        let id = id_of(root, Draft::Unspecified).map_or("", |id| uri::split_fragment(id).0);
        let resource = self.add(uri::resolve(&uri, id), root, draft);
        self.by_uri.entry(uri).or_insert(resource);
        self.scan(root, resource);
    }

    fn add(&mut self, uri: String, root: &'a Value, draft: Draft) -> usize {
        let index = self.all.len();
        self.by_uri.entry(uri.clone()).or_insert(index);
        self.by_address.insert(root.address(), index);
        self.all.push(Resource { uri, root, draft, anchors: BTreeMap::new(), dynamic_anchors: BTreeMap::new() });
        index
    }

    /// Records the identifiers and anchors of a schema and its subschemas.
    fn scan(&mut self, schema: &'a Value, mut index: usize) {
        let Resource { uri: base, draft, root, .. } = &self.all[index];
        let id = id_of(schema, *draft).filter(|_| !draft.is_only_reference(schema));
        let (id, fragment) = uri::split_fragment(id.unwrap_or_default());
        if !id.is_empty() && root.address() != schema.address() {
            let uri = uri::resolve(base, id);
            if uri != *base && uri.len() <= MAX_ID_BYTES {
                index = self.add(uri, schema, draft_of(schema).unwrap_or(*draft));
            }
        }
        let resource = &mut self.all[index];
        let text = |name: &str| schema.get(name).and_then(Value::as_str);
        for anchor in [Some(fragment), text("$anchor"), text("$dynamicAnchor")].into_iter().flatten() {
            resource.anchors.entry(uri::decode(anchor)).or_insert(schema);
        }
        let is_recursive =
            schema.get("$recursiveAnchor") == Some(&Value::Bool(true)) && resource.root.address() == schema.address();
        if let Some(anchor) = text("$dynamicAnchor").or(is_recursive.then_some("")) {
            resource.dynamic_anchors.entry(anchor).or_insert(schema);
        }
        for (_, syntax, _, value) in keywords::of(schema, resource.draft) {
            syntax.subschemas(value).into_iter().for_each(|subschema| self.scan(subschema, index));
        }
    }

    /// Returns the location of a value that is nested in the resource `parent`.
    pub(super) fn locate(&self, parent: usize, schema: &'a Value) -> Location<'a> {
        Location { resource: self.by_address.get(&schema.address()).copied().unwrap_or(parent), schema }
    }

    /// Resolves a reference that occurs in the resource `from`.
    pub(super) fn resolve(&self, from: usize, reference: &str) -> Option<Location<'a>> {
        let (name, fragment) = uri::split_fragment(reference);
        let resource = match name {
            "" => from,
            name => *self.by_uri.get(&uri::resolve(&self.all[from].uri, name)).or_else(|| self.by_name.get(name))?,
        };
        let (root, fragment) = (Location { resource, schema: self.all[resource].root }, uri::decode(fragment));
        match fragment.strip_prefix('/') {
            None if fragment.is_empty() => Some(root),
            None => Some(Location { resource, schema: self.all[resource].anchors.get(&fragment)? }),
            Some(pointer) => pointer.split('/').try_fold(root, |parent, token| {
                let child = match parent.schema {
                    Value::Array(items) => items.get(token.parse::<usize>().ok()?),
                    object => object.get(&token.replace("~1", "/").replace("~0", "~")),
                };
                Some(self.locate(parent.resource, child?))
            }),
        }
    }
}

fn draft_of(schema: &Value) -> Option<Draft> {
    Draft::of(schema.get("$schema")?.as_str()?)
}

fn id_of(schema: &Value, draft: Draft) -> Option<&str> {
    let legacy = || schema.get("id").filter(|_| matches!(draft, Draft::V4 | Draft::Unspecified));
    schema.get("$id").or_else(legacy)?.as_str().filter(|id| id.len() <= MAX_ID_BYTES)
}

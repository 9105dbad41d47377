//! The section `schemas`. Each entry is a version, so a subject may have several, the oldest first.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use admin::{Schemas, format_of_file};
use client::Client;
use schemas::{Change, Format, Json, Level, NewSchema, Reference, Registry, Rejection, Shown, Version};

use crate::plan::{Action, Names, Planner, with_referenced};
use crate::yaml::Node;
use crate::{Inputs, Result, SetupError};

pub(crate) struct Schema {
    line: usize,
    subject: String,
    new: NewSchema,
    /// For each reference that names an entry of the file in place of a version, its number among those of its subject.
    entries: Vec<Option<usize>>,
    compatibility: Option<Level>,
}

pub(crate) fn read(entry: &Node, inputs: &dyn Inputs) -> Result<Schema> {
    let fields = entry.fields(&["subject", "file", "schema", "type", "references", "compatibility", "force"])?;
    let (schema, by_name) = match (fields.get("file"), fields.get("schema")) {
        (Some(file), None) => {
            let text = inputs.file(file.text()?).map_err(|reason| file.error(reason))?;
            (text, format_of_file(Path::new(file.text()?)))
        }
        (None, Some(schema)) => (schema.text_or_json(), None),
        _ => return Err(entry.error("this entry needs either the key file or the key schema")),
    };
    // To the registry, an empty text means the schema of the latest version.
    if schema.trim().is_empty() {
        return Err(entry.error("the schema is empty"));
    }
    let format = fields.parsed("type", "avro, json or protobuf", Format::parse)?.or(by_name).unwrap_or_default();
    let references = fields.get("references").map_or(Ok(&[][..]), Node::items)?;
    let (references, entries) = references.iter().map(read_reference).collect::<Result<_>>()?;
    let force = fields.flag("force")?.unwrap_or(false);
    let levels = "none, backward, forward or full, or one of the last three with _transitive";
    Ok(Schema {
        line: entry.line,
        subject: fields.required("subject")?.to_owned(),
        new: NewSchema { format, schema, references, force, ..NewSchema::default() },
        entries,
        compatibility: fields.parsed("compatibility", levels, Level::parse)?,
    })
}

fn read_reference(node: &Node) -> Result<(Reference, Option<usize>)> {
    let fields = node.fields(&["name", "subject", "version", "entry"])?;
    let (version, entry) = (fields.number("version", 1)?, fields.number("entry", 1)?);
    if version.is_some() == entry.is_some() {
        return Err(node.error("a reference needs either the key version or the key entry"));
    }
    let (name, subject) = (fields.required("name")?.to_owned(), fields.required("subject")?.to_owned());
    Ok((Reference { name, subject, version: version.unwrap_or(0) }, entry))
}

impl Schema {
    pub(crate) fn add_names(&self, names: &mut Names) {
        names.subjects.insert(self.subject.clone());
        names.subjects.extend(self.new.references.iter().map(|reference| reference.subject.clone()));
    }

    /// Returns the schema, with the versions of the entries that it refers to. `earlier` has those of each subject.
    fn resolved(&self, earlier: &BTreeMap<&str, Vec<i32>>) -> Result<NewSchema> {
        let mut new = self.new.clone();
        for (reference, entry) in new.references.iter_mut().zip(&self.entries) {
            let Some(entry) = entry else { continue };
            let version = earlier.get(reference.subject.as_str()).and_then(|versions| versions.get(entry - 1));
            let missing = || format!("the lines above have no entry {entry} of the subject {}", reference.subject);
            reference.version = *version.ok_or_else(|| SetupError::at(self.line, missing()))?;
        }
        Ok(new)
    }
}

/// Returns the registry as it will be after the plan, or `None` without this section.
pub(crate) async fn plan(planner: &mut Planner<'_>, wanted: Option<&[Schema]>) -> Result<Option<Arc<Registry>>> {
    let Some(wanted) = wanted else { return Ok(None) };
    let known = Schemas::default();
    let mut registry = known.now(planner.client).await?;
    let mut versions: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for entry @ Schema { line, subject, .. } in wanted {
        // The last level of a subject applies to all of its entries, so that a second plan is empty.
        let level = wanted.iter().rev().find_map(|it| it.compatibility.filter(|_| it.subject == *subject));
        if let Some(level) = level.filter(|level| *level != registry.level(subject)) {
            let (name, settings) = (subject.clone(), with_level(level));
            let decide = move |registry: &Registry| registry.change_settings(&name, &settings);
            simulate(&mut registry, &decide).map_err(|error| error.or_at(*line))?;
            let what = format!("subject {subject}: compatibility {}", level.name().to_lowercase());
            planner.add(*line, Action::Change, what, |client| change(known.clone(), client, decide));
        }
        let (name, new) = (subject.clone(), entry.resolved(&versions)?);
        let decide = move |registry: &Registry| registry.register(&name, &new, false);
        let Change { records, answer: registered } =
            simulate(&mut registry, &decide).map_err(|error| error.or_at(*line))?;
        versions.entry(subject).or_default().push(registered.version);
        if !records.is_empty() {
            let what = format!("schema {subject}: version {}", registered.version);
            planner.add(*line, Action::Create, what, |client| change(known.clone(), client, decide));
        }
    }
    let mut kept = with_referenced(planner.needed.subjects.iter().cloned().collect(), |subject| {
        let versions = registry.versions(subject, Shown::Live).unwrap_or_default();
        versions.iter().flat_map(|version| &version.references).map(|reference| reference.subject.clone()).collect()
    });
    for version in all_versions(&registry) {
        let subject = version.subject.clone();
        if kept.insert(subject.clone()) {
            let what = format!("subject {subject}");
            let decide = move |registry: &Registry| registry.delete_subject(&subject, false);
            planner.prune(what, |client| change(known.clone(), client, decide));
        }
    }
    Ok(Some(registry))
}

fn with_level(level: Level) -> Json {
    Json::Object(vec![("compatibility".into(), level.name().into())])
}

/// Applies a change to this copy of the registry.
fn simulate<T>(
    registry: &mut Arc<Registry>,
    decide: impl Fn(&Registry) -> Result<Change<T>, Rejection>,
) -> Result<Change<T>> {
    let change = decide(registry).map_err(|rejection| rejection.to_string())?;
    for record in &change.records {
        Arc::make_mut(registry).apply(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes))?;
    }
    Ok(change)
}

async fn change<T>(
    known: Schemas,
    client: Client,
    decide: impl Fn(&Registry) -> Result<Change<T>, Rejection>,
) -> Result<()> {
    known.change(&client, decide).await.map(drop).map_err(|error| SetupError::from(error.to_string()))
}

/// Returns the live versions of all subjects, each after the earlier ones of its subject and those that it refers to.
fn all_versions(registry: &Registry) -> Vec<&Arc<Version>> {
    fn add<'a>(registry: &'a Registry, subject: &str, up_to: i32, all: &mut Vec<&'a Arc<Version>>) {
        for version in registry.versions(subject, Shown::Live).unwrap_or_default() {
            if version.version <= up_to && !all.iter().any(|known| Arc::ptr_eq(known, version)) {
                // It is listed while its references are added, so that a cycle in an imported registry ends.
                let position = all.len();
                all.push(version);
                version.references.iter().for_each(|it| add(registry, &it.subject, it.version, all));
                all[position..].rotate_left(1);
            }
        }
    }
    let mut all = Vec::new();
    registry.subjects("", Shown::Live).into_iter().for_each(|subject| add(registry, subject, i32::MAX, &mut all));
    all
}

/// A cluster that gets the file numbers its versions from 1 on, and checks them with today's compatibility level. So the
/// export registers them in an empty registry, to find the references and the checks that would differ.
pub(crate) async fn export(client: &Client, omitted: &mut Vec<String>) -> Result<Vec<Node>> {
    let registry = Schemas::default().now(client).await?;
    let (mut copy, mut entries) = (Arc::<Registry>::default(), Vec::new());
    let entry_of = |reference: &Reference| {
        let versions = registry.versions(&reference.subject, Shown::Live).unwrap_or_default();
        (1..)
            .zip(versions)
            .find(|(_, it)| it.version == reference.version)
            .map_or(reference.version, |(entry, _)| entry)
    };
    for version in all_versions(&registry) {
        let Version { subject, format, schema, references, .. } = &**version;
        if version.metadata.is_some() || version.rule_set.is_some() {
            omitted.push(format!("the metadata and the rules of version {} of {subject}", version.version));
        }
        let level = registry.level(subject);
        let renumbered = references.iter().map(|it| Reference { version: entry_of(it), ..it.clone() }).collect();
        let mut new =
            NewSchema { format: *format, schema: schema.clone(), references: renumbered, ..NewSchema::default() };
        simulate(&mut copy, |copy| copy.change_settings(subject, &with_level(level)))?;
        new.force = copy.check(subject, None, &new, false).is_ok_and(|verdict| !verdict.is_compatible());
        simulate(&mut copy, |copy| copy.register(subject, &new, false)).ok(); // applying the file reports an invalid schema
        let reference = |it: &Reference| {
            let key = if entry_of(it) == it.version { "version" } else { "entry" };
            Node::map([
                ("name", it.name.as_str().into()),
                ("subject", it.subject.as_str().into()),
                (key, entry_of(it).into()),
            ])
        };
        entries.push(Node::map([
            ("subject", subject.as_str().into()),
            ("type", format.name().to_lowercase().into()),
            ("compatibility", (level != Level::Backward).then(|| level.name().to_lowercase()).into()),
            ("force", new.force.then_some(true).into()),
            ("references", Node::list(references.iter().map(reference))),
            ("schema", schema.as_str().into()),
        ]));
    }
    Ok(entries)
}

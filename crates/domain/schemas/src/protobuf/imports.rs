//! Resolves the imports of a schema: to its references, or else to the built-in files.

use std::collections::{BTreeMap, BTreeSet};

use protox::Error;
use protox::file::{File, FileResolver, GoogleFileResolver};

use super::built_in;
use super::lenient::{META, Symbols};

/// A schema and its references, by file name.
#[derive(Clone, Default)]
pub(super) struct Files(BTreeMap<String, File>);

impl Files {
    /// Adds a file, unless one with its name was added before.
    pub(super) fn add(&mut self, file: File) {
        self.0.entry(file.name().to_owned()).or_insert(file);
    }

    /// Returns the names that these files and their built-in imports define.
    pub(super) fn symbols(&self) -> Symbols {
        let imports = self.0.values().flat_map(|file| &file.file_descriptor_proto().dependency);
        let names: BTreeSet<&str> = self.0.keys().chain(imports).map(String::as_str).chain([META]).collect();
        let mut symbols = Symbols::default();
        for file in names.into_iter().filter_map(|name| self.open_file(name).ok()) {
            symbols.add_file(file.file_descriptor_proto());
        }
        symbols
    }

    /// Returns the names of `root` and of the references that it needs, each after its imports. The compiler is
    /// recursive, so a long chain of imports overflows the stack unless it is compiled in this order.
    pub(super) fn dependency_order(&self, root: &str) -> Result<Vec<String>, String> {
        let imports = |name: &str| self.0.get(name).map(|file| file.file_descriptor_proto().dependency.iter());
        let (mut order, mut started, mut finished) = (Vec::new(), BTreeSet::from([root]), BTreeSet::new());
        let mut stack = vec![(root, imports(root).unwrap_or_default())];
        while let Some((name, remaining)) = stack.last_mut() {
            let Some(import) = remaining.next() else {
                order.push((*name).to_owned());
                finished.insert(*name);
                stack.pop();
                continue;
            };
            let Some(next) = imports(import).filter(|_| !finished.contains(import.as_str())) else { continue };
            if !started.insert(import) {
                return Err(format!("{import} imports itself through {name}; remove one of the imports"));
            }
            stack.push((import, next));
        }
        Ok(order)
    }
}

impl FileResolver for Files {
    fn open_file(&self, name: &str) -> Result<File, Error> {
        if let Some(file) = self.0.get(name) {
            return Ok(file.clone());
        }
        match built_in::source(name) {
            Some(source) => File::from_source(name, &source),
            None => GoogleFileResolver::new().open_file(name),
        }
    }
}

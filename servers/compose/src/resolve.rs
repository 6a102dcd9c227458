//! Merges the files of a project, and follows their references.
//!
//! The result has the long form of each setting that a simulation uses, and absolute paths.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};
use squall_config::{Entry, Error};

use crate::complete::add_linked_dependencies;
use crate::document::{
    LIST_MARKER, VARIABLE_TABLES, apply_tags, fields_mut, merge_projects, merge_services, to_value,
};
use crate::long_forms::{Normalizer, restore_types};
use crate::project_files::{ProjectFiles, directory_of, display};
use crate::schema::{check_file, check_service};
use crate::variables::{Variables, interpolate_all};
use crate::{array_items, object_fields};

/// A project with more uses of `extends` and `include` is rejected, and so is a cycle.
const REFERENCES_MAX: u32 = 200;

struct Resolver<'p> {
    project: &'p mut ProjectFiles,
    references: u32,
}

/// One YAML document of a file.
struct Document {
    path: PathBuf,
    /// The directory to which its paths are relative.
    directory: PathBuf,
    /// The document as it was written, with its lines and tags.
    source: Entry,
    value: Value,
}

/// Returns the merged files of a project, with the services of all profiles.
pub fn resolve(project: &mut ProjectFiles) -> Result<Value, String> {
    let files = project.files.clone();
    let directory = directory_of(&files[0]);
    let mut merged = Resolver { project, references: 0 }.load_project(&files, directory)?;

    add_build_contexts(&mut merged, directory);
    for (_, service) in fields_mut(&mut merged, "services") {
        for pointer in VARIABLE_TABLES {
            if let Some(Value::Object(table)) = service.pointer_mut(pointer) {
                table.remove(LIST_MARKER);
                inherit_values(table, &project.variables);
            }
        }
        add_linked_dependencies(service);
    }
    Ok(merged)
}

/// Returns the elements of a list. Any other value but null is a list of one.
pub(crate) fn one_or_more(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        other => std::slice::from_ref(other),
    }
}

/// Returns a string, a number or a Boolean as text.
pub fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Fills in the variables that are named without a value.
fn inherit_values(table: &mut Map<String, Value>, variables: &Variables) {
    for (name, value) in table.iter_mut().filter(|(_, value)| value.is_null()) {
        *value = json!(variables.get(name));
    }
}

fn add_build_contexts(project: &mut Value, directory: &Path) {
    for (_, service) in fields_mut(project, "services") {
        if let Some(Value::Object(build)) = service.get_mut("build") {
            build.entry("context").or_insert_with(|| directory.to_string_lossy().into());
        }
    }
}

impl Document {
    fn describe(&self, error: &Error) -> String {
        error.in_file(&display(&self.path))
    }

    fn service(&self, name: &str) -> Option<&Entry> {
        self.source.get("services")?.get(name)
    }
}

impl Resolver<'_> {
    fn load_project(&mut self, files: &[PathBuf], directory: &Path) -> Result<Value, String> {
        let mut merged = json!({});
        for path in files {
            for document in self.load_file(path, directory)? {
                check_file(&document.source).map_err(|it| document.describe(&it))?;
                apply_tags(&mut merged, &document.source);
                merge_projects(&mut merged, self.follow_references(document)?);
            }
        }

        Ok(merged)
    }

    /// Resolves the `include` and `extends` of a document.
    fn follow_references(&mut self, mut document: Document) -> Result<Value, String> {
        let mut merged = json!({});
        for entry in array_items(&document.value["include"]) {
            merge_projects(&mut merged, self.include(entry, &document.directory)?);
        }

        // A service can extend an included one.
        apply_tags(&mut merged, &document.source);
        merge_projects(&mut merged, document.value);
        document.value = merged.take();

        let mut extended = document.value.clone();
        for (name, _) in object_fields(&document.value["services"]) {
            extended["services"][name] = self.extend(&document, name)?;
        }
        merge_projects(&mut merged, extended);
        merged["include"] = Value::Null;
        Ok(merged)
    }

    /// Loads an included project, which has its own directory and variables.
    fn include(&mut self, entry: &Value, directory: &Path) -> Result<Value, String> {
        let normalizer = Normalizer { project: self.project, directory };
        let locate =
            |list| Vec::from_iter(one_or_more(list).iter().map(|it| normalizer.locate(it)));
        let files = locate(entry.get("path").unwrap_or(entry));
        let env_files = locate(&entry["env_file"]);
        let first = files.first().ok_or("an entry of include has no path")?;
        let directory = locate(&entry["project_directory"]).pop();
        let directory = directory.as_deref().unwrap_or(directory_of(first));

        let outer = self.project.variables.clone();
        match env_files.is_empty() {
            true => self.project.add_default_variables(directory)?,
            false => self.project.add_variables(&env_files)?,
        }
        let mut included = self.load_project(&files, directory)?;

        // Only a list inherits from the included project's own variables.
        for (_, service) in fields_mut(&mut included, "services") {
            if let Some(Value::Object(table)) = service.get_mut("environment")
                && table.contains_key(LIST_MARKER)
            {
                inherit_values(table, &self.project.variables);
            }
        }
        self.project.variables = outer;

        add_build_contexts(&mut included, directory);
        Ok(included)
    }

    fn count_reference(&mut self) -> Result<(), String> {
        self.references += 1;
        match self.references > REFERENCES_MAX {
            true => {
                Err(format!("extends and include form a cycle, or exceed {REFERENCES_MAX} uses"))
            }
            false => Ok(()),
        }
    }

    fn load_file(&mut self, path: &Path, directory: &Path) -> Result<Vec<Document>, String> {
        self.count_reference()?;
        let text = self.project.read(path)?;
        let sources = Entry::from_yaml_documents(&text);

        let mut documents = Vec::new();
        for source in sources.map_err(|error| error.in_file(&display(path)))? {
            let value = self.convert(&source, directory);
            let value = value.map_err(|why| format!("{}: {why}", display(path)))?;
            let directory = directory.to_owned();
            documents.push(Document { path: path.to_owned(), directory, source, value });
        }
        Ok(documents)
    }

    fn convert(&self, source: &Entry, directory: &Path) -> Result<Value, String> {
        if !source.is_table() {
            return Err("this is not a Compose file".to_owned());
        }
        let mut file = to_value(source);
        interpolate_all(&mut file, &self.project.variables)?;

        let normalizer = Normalizer { project: self.project, directory };
        for (name, service) in fields_mut(&mut file, "services") {
            match service {
                // An override file may list a service whose settings are all commented out.
                Value::Null => *service = json!({}),
                Value::Object(settings) => normalizer.normalize(settings),
                _ => return Err(format!("the service {name} must be a table")),
            }
            restore_types(service).map_err(|why| format!("{name}: {why}"))?;
        }
        for section in ["secrets", "configs"] {
            for source in fields_mut(&mut file, section).filter_map(|(_, it)| it.get_mut("file")) {
                *source = normalizer.locate_as_json(source);
            }
        }
        Ok(file)
    }

    /// Returns a service of a document, merged with the one that it extends.
    fn extend(&mut self, document: &Document, name: &str) -> Result<Value, String> {
        let unknown = |path, name| format!("{} has no service {name} to extend", display(path));
        let service = document.value["services"][name].as_object();
        let mut service = service.ok_or_else(|| unknown(&document.path, name))?.clone();
        let included = Entry::default();
        let source = document.service(name).unwrap_or(&included);
        check_service(source).map_err(|error| document.describe(&error))?;
        let Some(extends) = service.remove("extends") else { return Ok(service.into()) };

        let base_name = extends.get("service").unwrap_or(&extends).as_str().unwrap_or_default();
        let mut base = if let Some(file) = extends.get("file") {
            let directory = &document.directory;
            let path = Normalizer { project: self.project, directory }.locate(file);
            let others = self.load_file(&path, directory_of(&path))?;
            let mut base = None;
            for other in others.iter().filter(|it| it.service(base_name).is_some()) {
                merge_services(base.get_or_insert_default(), self.extend(other, base_name)?);
            }
            base.ok_or_else(|| unknown(&path, base_name))?
        } else {
            self.count_reference()?;
            self.extend(document, base_name)?
        };

        apply_tags(&mut base, source);
        merge_services(&mut base, service.into());
        Ok(base)
    }
}

//! Reads a Compose file, for Docker or for a simulation.

use std::path::{Path, PathBuf};

use squall_config::{Entry, Error};
use squall_machines::{ComposeFile, Environment, ImageSources, check_backend};
use squall_terminal::exit::{Cause, Failure};
use squall_world::Plan;
use squall_world::knobs::Backend;

use super::drivers::service_names;
use super::other_formats::suggest_settings;
use super::{ClusterFile, Overrides, display_path, read_text};
use crate::lifecycle::link_dependencies;

fn invalid(path: &Path, error: &Error) -> Failure {
    Failure::data(error.in_file(&display_path(path)))
}

fn not_simulated(why: String) -> Failure {
    Failure::environment(why).with_cause(Cause::NotSimulated)
}

impl ClusterFile {
    /// With an `environment`, the file is resolved without Compose.
    pub(super) fn read_compose(
        path: &Path,
        text: &str,
        overrides: Overrides<'_>,
        environment: Option<&Environment>,
    ) -> Result<Self, Failure> {
        let root = Entry::from_yaml(text).map_err(|error| invalid(path, &error))?;
        if let Some(other) = squall_compose::find_override_file(path)
            && let Ok(root) = Entry::from_yaml(&read_text(&other)?)
            && let Some(settings) = root.get("x-squall")
        {
            let error = settings.error(format!("x-squall belongs in {}", display_path(path)));
            return Err(invalid(&other, &error));
        }
        if root.get("x-squall").is_none() && overrides.client.is_none() {
            return Err(invalid(path, &suggest_settings(&root)));
        }

        // A service for tests usually has a profile, so that it does not start with the others.
        let drivers = root.get("x-squall").into_iter().flat_map(service_names);
        let drivers = Vec::from_iter(drivers.flat_map(Entry::text));
        let compose = match environment {
            Some(environment) => {
                ComposeFile::resolve_in(path, &drivers, environment).map_err(not_simulated)?
            }
            None => read_with_docker(path, &root, &drivers)?,
        };
        Self::from_root_entry(path, root, Some(compose), overrides).map_err(|it| invalid(path, &it))
    }

    /// Returns a Compose project as JSON, as a simulation reads it.
    ///
    /// # Errors
    /// Fails if the project is invalid.
    #[doc(hidden)]
    pub fn describe_compose(path: &Path) -> Result<String, Failure> {
        let path = std::path::absolute(path)?;
        let file = ComposeFile::resolve_in(&path, &[], &Environment::inherit());
        Ok(format!("{:#}", file.map_err(Failure::data)?.to_json()))
    }

    /// Gets the images of a Compose file. Without an engine, those of `plan` will do.
    pub(super) fn prepare_services(
        &mut self,
        environment: &Environment,
        plan: Option<&Plan>,
    ) -> Result<(), Failure> {
        let Some(compose) = &self.compose else { return Ok(()) };
        let recorded = plan.map(|plan| plan.knobs.servers.images.clone());

        let mut sources = ImageSources::default();
        sources.cache.clone_from(&environment.image_cache);
        sources.recorded = recorded.unwrap_or_default();
        sources.archives = self.list_archives().map_err(|error| invalid(&self.path, &error))?;
        self.services = compose.simulate(&self.directory(), &sources).map_err(not_simulated)?;

        let mut pairs = self.nodes.iter_mut().zip(&self.services);
        pairs
            .try_for_each(|(node, service)| {
                let mut entry = Entry::default();
                entry.line = node.line;
                node.lifecycle.set_healthcheck(&service.healthcheck, &entry)
            })
            .and_then(|()| link_dependencies(&mut self.nodes))
            .map_err(|error| invalid(&self.path, &error))
    }

    /// Returns the name of each simulated service, and the digest of its image.
    pub fn image_digests(&self) -> impl Iterator<Item = (&str, &str)> {
        self.nodes.iter().zip(&self.services).map(|(node, it)| (&*node.machine.name, &*it.digest))
    }

    fn list_archives(&self) -> Result<Vec<PathBuf>, Error> {
        let locate = |entry: &Entry| {
            let name = entry.text()?;
            let path = Some(self.directory().join(&name)).filter(|path| path.is_file());
            path.ok_or_else(|| {
                entry.error(format!("images: {name} is not a file from docker save"))
            })
        };
        self.settings.get("images").into_iter().flat_map(Entry::list).map(locate).collect()
    }
}

fn read_with_docker(path: &Path, root: &Entry, drivers: &[String]) -> Result<ComposeFile, Failure> {
    check_backend(Backend::Compose).map_err(|it| {
        let name = display_path(path);
        Failure::environment(format!("{name} needs Docker: {}; try: {}", it.why, it.remedy))
    })?;
    ComposeFile::read_with_services(path, drivers).map_err(|mut text| {
        if root.get("x-squall").is_some_and(|settings| settings.get("http").is_some()) {
            text.push_str("; note that Compose needs quotes around statuses, as in \"200\"");
        }
        invalid(path, &Error { line: 0, text })
    })
}

//! Decides how each volume, bind mount, secret and tmpfs is simulated; see `docs/compose.md`.

mod durability;

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use serde_json::Value;
use squall_compose::{array_items, object_fields, warn_once};
use squall_images::{Image, resolve_in_root};
use squall_kernel::{Mount, Volume};

use self::durability::Durability;
use super::bind_mounts::is_system_path;
use super::file::ComposeFile;
use super::simulated::SimulatedService;

#[derive(Clone, PartialEq, Eq)]
enum Source {
    Named(String),
    Anonymous,
    Bind(PathBuf),
    Memory,
}

struct Attachment {
    service: usize,
    source: Source,
    /// The absolute path in the container, without the image's symbolic links.
    target: PathBuf,
    is_writable: bool,
    /// The real file or directory that it starts with, unless it starts empty.
    contents: Option<PathBuf>,
    /// Whether the image declares the target as a volume.
    holds_data: bool,
}

pub(super) fn to_bytes(path: &Path) -> Vec<u8> {
    path.as_os_str().as_bytes().to_vec()
}

/// Returns the directory in a run's view that holds the tmpfs mounts of a machine.
pub(crate) fn memory_dir(machine: usize) -> String {
    format!("memory-{machine}")
}

/// Gives the services their mounts and volumes.
pub(super) fn attach(
    file: &ComposeFile,
    images: &[Image],
    project_dir: &Path,
    empty_dir: &Path,
    services: &mut [SimulatedService],
) -> Result<(), String> {
    let unsupported = |service: usize, what: &str| {
        format!("{} {what}, which cannot be simulated", file.services[service].name)
    };

    let mut all = Vec::new();
    for (index, (service, image)) in services.iter_mut().zip(images).enumerate() {
        // Each run of a driver gets a new container.
        service.container.upper_dir = if file.services[index].is_on_demand {
            format!("{}/upper", memory_dir(index)).into()
        } else {
            format!("upper-{index}").into()
        };
        service.container.empty_dir = to_bytes(empty_dir);
        let listed = list_attachments(file, index, image);
        all.extend(listed.map_err(|what| unsupported(index, &what))?);
    }

    for (index, own) in all.iter().enumerate() {
        let added = check_overlaps(&all, own)
            .and_then(|()| add(&all, index, project_dir, empty_dir, &mut services[own.service]));
        added.map_err(|what| unsupported(own.service, &what))?;
    }
    Ok(())
}

/// Returns a service's attachments. An inner one precedes an outer one.
fn list_attachments(
    file: &ComposeFile,
    service: usize,
    image: &Image,
) -> Result<Vec<Attachment>, String> {
    let resolve = |path: &Path| resolve_in_root(&image.root, path).map_err(|it| it.to_string());
    let declared = object_fields(&image.config["config"]["Volumes"]);
    let declared =
        declared.map(|(path, _)| resolve(path.as_ref())).collect::<Result<Vec<_>, _>>()?;

    // A later entry replaces an earlier one with the same target.
    let mut entries = vec![(Source::Memory, "/dev/shm".into(), true)];
    entries.extend(declared.iter().map(|path| (Source::Anonymous, path.clone(), true)));
    entries.extend(read_entries(file, file.definition(&file.services[service].name))?);

    let mut list: Vec<Attachment> = Vec::new();
    for (source, target, is_writable) in entries {
        // An image has no say in `/dev`.
        let is_device = target.starts_with("/dev") && !target.iter().any(|name| name == "..");
        let inside = if is_device { target.iter().skip(1).collect() } else { resolve(&target)? };
        let contents = match &source {
            _ if inside.as_os_str().is_empty() => return Err("mounts over its root".to_owned()),
            Source::Bind(path) if is_system_path(path) && !path.starts_with("/dev/shm") => {
                return Err(format!("mounts {}", path.display()));
            }
            Source::Bind(path) => path.canonicalize().ok(),
            Source::Memory => None,
            _ if is_device => None,
            _ => Some(image.root.join(&inside)).filter(|path| path.is_dir()),
        };
        let holds_data = declared.contains(&inside);
        let target = Path::new("/").join(inside);
        list.retain(|other| other.target != target);
        let at = list.partition_point(|other| other.target > target);
        list.insert(at, Attachment { service, source, target, is_writable, contents, holds_data });
    }
    Ok(list)
}

/// Returns the source and the target of each of a service's mounts, and whether it is writable.
fn read_entries(
    file: &ComposeFile,
    service: &Value,
) -> Result<Vec<(Source, PathBuf, bool)>, String> {
    let mut entries = Vec::new();
    for volume in array_items(&service["volumes"]) {
        let target = volume["target"].as_str().unwrap_or_default();
        let source = match (volume["type"].as_str(), volume["source"].as_str()) {
            _ if !volume["volume"]["subpath"].is_null() => return Err("uses subpath".to_owned()),
            (Some("bind"), Some(path)) => Source::Bind(path.into()),
            (Some("volume"), Some(name)) => Source::Named(name.to_owned()),
            (Some("volume"), None) => Source::Anonymous,
            (Some("tmpfs"), _) => Source::Memory,
            _ => return Err(format!("has a mount of the type {}", volume["type"])),
        };
        entries.push((source, target.into(), volume["read_only"] != true));
    }

    let in_memory = array_items(&service["tmpfs"]).filter_map(|it| it.as_str()?.split(':').next());
    entries.extend(in_memory.map(|target| (Source::Memory, target.into(), true)));

    for (section, directory) in [("secrets", "/run/secrets"), ("configs", "/")] {
        for entry in array_items(&service[section]) {
            let name = entry.get("source").unwrap_or(entry).as_str().unwrap_or_default();
            let path = file.resolved[section][name]["file"].as_str();
            let path = path.ok_or_else(|| format!("uses {section}.{name} without a file"))?;
            let target = Path::new(directory).join(entry["target"].as_str().unwrap_or(name));
            entries.push((Source::Bind(path.into()), target, false));
        }
    }
    Ok(entries)
}

/// Services share a directory only if each mounts that same directory.
fn check_overlaps(all: &[Attachment], own: &Attachment) -> Result<(), String> {
    let Source::Bind(inner) = &own.source else { return Ok(()) };
    if own.holds_data || inner.is_file() {
        return Ok(());
    }

    let shares = |service| all.iter().any(|it| it.service == service && it.source == own.source);
    for other in all.iter().filter(|it| (it.is_writable || own.is_writable) && !shares(it.service))
    {
        let Source::Bind(outer) = &other.source else { continue };
        let Ok(rest) = inner.strip_prefix(outer) else { continue };
        let alias = other.target.join(rest);
        if alias == own.target {
            return Err(format!(
                "shares {} with a part of another service's mount",
                alias.display()
            ));
        }
        let [own, alias] = [&own.target, &alias].map(|path| path.display());
        warn_once(format!("{own} and {alias} start with the same files, but share no changes"));
    }
    Ok(())
}

fn add(
    all: &[Attachment],
    index: usize,
    project_dir: &Path,
    empty_dir: &Path,
    service: &mut SimulatedService,
) -> Result<(), String> {
    let own = &all[index];
    let is_same = |other: &&Attachment| {
        other.source == own.source && matches!(own.source, Source::Named(_) | Source::Bind(_))
    };
    let users = Vec::from_iter(all.iter().filter(is_same));
    let contents = users.iter().chain([&own]).find_map(|it| it.contents.as_deref());
    let contents = contents.unwrap_or(empty_dir);

    // The real kernel would follow such a link, on its way to the entries beside the inner mount.
    let neighbors = all.iter().filter(|other| other.service == own.service);
    for inner in neighbors.filter_map(|other| other.target.strip_prefix(&own.target).ok()) {
        if let Some(link) = inner.ancestors().skip(1).find(|it| contents.join(it).is_symlink()) {
            return Err(format!("has a mount below the link {}", own.target.join(link).display()));
        }
    }

    let mut volume = Volume::default();
    volume.target = to_bytes(&own.target);
    volume.is_read_only = !own.is_writable;
    volume.is_shared = users.len() > 1 && users.iter().any(|it| it.is_writable);
    if let Some(other) = users.iter().find(|it| volume.is_shared && it.target != own.target) {
        let [own, other] = [own, other].map(|it| it.target.display());
        return Err(format!("has a writable mount at {own} that is also mounted at {other}"));
    }

    let durability = if own.is_for_data(contents) {
        Durability::of_volume(contents, volume.is_shared)
    } else if own.may_hold_data() {
        own.durability_of_used_mount(all, contents, project_dir, volume.is_shared)
    } else {
        Durability::Irrelevant
    };

    let location = if volume.is_shared {
        format!("shared-{}", all.iter().take_while(|it| !is_same(it)).count())
    } else if own.source == Source::Memory {
        format!("{}/{index}", memory_dir(own.service))
    } else if durability == Durability::Disk {
        volume.disk_contents = Some(to_bytes(contents));

        // Stories show the files of a disk under this name.
        let mut name = own.target.file_name().unwrap_or_default().to_string_lossy().into_owned();
        while service.container.volumes.iter().any(|it| it.location == name.as_bytes()) {
            name.push('_');
        }
        name
    } else {
        format!("mount-{index}")
    };

    if let Durability::Exempt(why) = durability {
        warn_once(format!("power losses do not affect {}, because {why}", own.target.display()));
    }

    // The mount of a disk only tells squall where its files came from.
    let is_bound = matches!(own.source, Source::Bind(_));
    if volume.disk_contents.is_none() || is_bound {
        let mut mount = Mount::default();
        mount.source = to_bytes(contents);
        mount.target.clone_from(&volume.target);
        service.mounts.push(mount);
    }
    volume.location = location.into();
    service.container.volumes.push(volume);
    Ok(())
}

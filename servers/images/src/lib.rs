//! Container images, unpacked into a cache by their digests.
//!
//! **Internal to squall.** `squall-machines` runs Compose services on these images.
//!
//! # Invariants
//!
//! - A directory of the cache is complete, matches its digest, and never changes.
//! - Unpacking writes only below the image's root, whatever its entries and links say.

mod archive;
mod docker;
mod engine;
mod layers;
mod names;
mod zstd;

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use serde_json::Value;
use squall_terminal::out::{escape_for_display, print_stderr};
use tempfile::TempDir;

use self::archive::{Archive, Manifest};
pub use self::docker::{capture_output, docker_version, run_docker};
use self::engine::Engine;
use self::layers::Unpacker;
pub use self::layers::resolve_in_root;
use self::names::Match;

const ROOT_DIR: &str = "root";
/// Its modification time is that of the image's last use.
const CONFIG_FILE: &str = "config.json";
/// The cache keeps this many images, and all that were used within [`IN_USE_TIME`].
const CACHED_MAX: usize = 16;
const IN_USE_TIME: Duration = Duration::from_secs(24 * 3_600);

/// The places in which images are looked for, in order: archives, an engine, and the cache.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ImageSources {
    /// Files from `docker save` or `podman save`.
    pub archives: Vec<PathBuf>,
    /// The directory of the cache.
    pub cache: PathBuf,
    /// The digest that each service had when its plan was recorded.
    pub recorded: BTreeMap<String, String>,
}

/// The image that a service asks for.
#[derive(Debug)]
pub struct ImageRequest<'a> {
    /// The service's name.
    pub service: &'a str,
    /// Its name, followed by other names that an archive may give it.
    pub names: Vec<String>,
    /// The service's `build`, or null.
    pub build: &'a Value,
}

/// An unpacked image.
#[derive(Clone, Debug)]
pub struct Image {
    /// The SHA-256 hash of its configuration, in hexadecimal.
    pub digest: String,
    /// The directory with its files.
    pub root: PathBuf,
    /// Its configuration, as the OCI specifies it.
    pub config: Value,
}

/// An image in an archive that may be the requested one.
struct Candidate<'p> {
    evidence: Match,
    path: &'p Path,
    archive: Rc<Archive>,
    manifest: Manifest,
}

fn in_file(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| invalid(format!("{}: {error}", path.display()))
}

fn invalid(text: impl Into<String>) -> io::Error {
    io::Error::other(text.into())
}

fn notify(text: &str) {
    print_stderr(&format!("squall: {}", escape_for_display(text)));
}

impl ImageSources {
    /// Returns an unpacked image. All runs of this process get the same one.
    ///
    /// # Errors
    /// Fails if no source has the image, or if it cannot be unpacked.
    pub fn find(&self, request: &ImageRequest<'_>) -> io::Result<Image> {
        static FOUND: Mutex<Vec<(String, Image)>> = Mutex::new(Vec::new());

        // Services with the same `build` share an image, unless an archive has one for each.
        let is_built = !request.build.is_null() && self.archives.is_empty();
        let name = if is_built { "" } else { &request.names[0] };
        let key = format!("{name} {} {:?}", request.build, self.archives);

        let mut found = FOUND.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, image)) = found.iter().find(|(known, _)| *known == key) {
            return Ok(image.clone());
        }
        let image = self.search(request)?;
        found.push((key, image.clone()));
        Ok(image)
    }

    /// Returns a directory that is always empty, with the permissions of a tmpfs.
    ///
    /// # Errors
    /// Fails if the cache is not writable.
    pub fn empty_dir(&self) -> io::Result<PathBuf> {
        let dir = self.cache.join("empty");
        if !dir.is_dir() {
            fs::create_dir_all(&dir)?;
            fs::set_permissions(&dir, Permissions::from_mode(0o1777))?;
            File::open(&dir)?.set_modified(SystemTime::UNIX_EPOCH)?;
        }
        Ok(dir)
    }

    fn search(&self, request: &ImageRequest<'_>) -> io::Result<Image> {
        fs::create_dir_all(&self.cache)?;
        let name = &request.names[0];

        let mut archived = Vec::new();
        let mut candidates = Vec::new();
        for path in &self.archives {
            let archive = Rc::new(Archive::open(path, &self.cache).map_err(in_file(path))?);
            for manifest in archive.manifests().map_err(in_file(path))? {
                archived.extend(manifest.names.clone());
                let compare = |name: &String| names::compare(name, &manifest, path);
                let Some(evidence) = request.names.iter().filter_map(compare).max() else {
                    continue;
                };
                let found = Candidate { evidence, path, archive: Rc::clone(&archive), manifest };
                if evidence == Match::Exact {
                    return self.unpack_candidate(request, &found);
                }
                candidates.push(found);
            }
        }

        // An engine gets the exact image, so an uncertain match serves only if it cannot.
        let exported = Engine::find().map(|engine| self.export(engine, request));
        let best = candidates.iter().map(|it| it.evidence).max();
        candidates.retain(|it| Some(it.evidence) == best);
        candidates.dedup_by_key(|it| it.manifest.config.clone());
        match (exported, &candidates[..]) {
            // An error in the user's build must not be hidden.
            (Some(result), _) if !request.build.is_null() => return result,
            (None | Some(Err(_)), [only]) => return self.unpack_candidate(request, only),
            (Some(result), _) => return result,
            (None, []) => {}
            (None, _) => {
                let text = format!("several archived images may be {name}; save it by its name");
                return Err(invalid(text));
            }
        }

        if let Some(image) = self.recorded.get(request.service).and_then(|it| self.cached(it)) {
            if !request.build.is_null() {
                notify(&format!("no engine can rebuild {name}, so it runs as it was recorded"));
            }
            return Ok(image);
        }
        let others = match archived.join(", ") {
            names if names.is_empty() => names,
            names => format!(", whose archives have only {names}"),
        };
        Err(invalid(format!(
            "neither Docker nor Podman responds; start one, or list the file from \
             \"docker save {name}\" under x-squall.images{others}"
        )))
    }

    fn unpack_candidate(
        &self,
        request: &ImageRequest<'_>,
        candidate: &Candidate<'_>,
    ) -> io::Result<Image> {
        let Candidate { evidence, path, archive, manifest } = candidate;
        let name = &request.names[0];
        let caveat = match evidence {
            Match::Exact if request.build.is_null() => None,
            Match::Exact => Some("and is not rebuilt"),
            Match::NameWithoutDigest => Some("which has that name, but not that digest"),
            Match::FileName | Match::Tag => Some("which does not record the image's repository"),
        };
        if let Some(caveat) = caveat {
            notify(&format!("{name} comes from {}, {caveat}", path.display()));
        }
        self.unpack(name, archive, manifest).map_err(in_file(path))
    }

    fn export(&self, engine: Engine, request: &ImageRequest<'_>) -> io::Result<Image> {
        let name = &request.names[0];
        let id = match request.build {
            Value::Null => engine.pull_if_missing(name)?,
            build => {
                notify(&format!("building the image of {}", request.service));
                engine.build(build)?
            }
        };

        // An engine's ID may be the digest of a manifest, instead of the configuration.
        let alias = self.cache.join(format!("{id}.id"));
        if let Some(image) = fs::read_to_string(&alias).ok().and_then(|it| self.cached(&it)) {
            return Ok(image);
        }

        let file = tempfile::tempfile_in(&self.cache)?;
        engine.save(&id, file.try_clone()?)?;
        let archive = Archive::from_file(file)?;
        let manifest = archive.manifests()?.pop().ok_or_else(|| invalid("its export is empty"))?;
        let image = self.unpack(name, &archive, &manifest)?;
        fs::write(alias, &image.digest)?;
        Ok(image)
    }

    fn cached(&self, digest: &str) -> Option<Image> {
        let dir = self.cache.join(parse_digest(digest)?);
        let file = File::open(dir.join(CONFIG_FILE)).ok()?;
        file.set_modified(SystemTime::now()).ok();
        let config = serde_json::from_str(&io::read_to_string(file).ok()?).ok()?;
        let root = dir.join(ROOT_DIR).canonicalize().ok()?;
        Some(Image { digest: digest.to_owned(), root, config })
    }

    fn unpack(&self, name: &str, archive: &Archive, manifest: &Manifest) -> io::Result<Image> {
        let bytes = archive.read_document(&manifest.config)?;
        let digest = layers::hexadecimal(ring::digest::digest(&ring::digest::SHA256, &bytes));
        if let Some(image) = self.cached(&digest) {
            return Ok(image);
        }

        let config: Value = serde_json::from_slice(&bytes)?;
        let architecture = config["architecture"].as_str().unwrap_or(archive::ARCHITECTURE);
        if architecture != archive::ARCHITECTURE {
            return Err(invalid(format!("it is for {architecture}, unlike this computer")));
        }
        let digests = config["rootfs"]["diff_ids"].as_array();
        let digests = digests.filter(|it| it.len() == manifest.layers.len());
        let digests = digests.ok_or_else(|| invalid("its configuration lists other layers"))?;

        notify(&format!("unpacking {name}"));
        self.remove_unused()?;
        let dir = TempDir::with_prefix_in("partial-", &self.cache)?;
        let mut unpacker = Unpacker::new(dir.path().join(ROOT_DIR))?;
        for (layer, digest) in manifest.layers.iter().zip(digests) {
            let digest = digest.as_str().and_then(parse_digest).unwrap_or_default();
            unpacker.apply_layer(archive.read_layer(layer)?, digest)?;
        }
        unpacker.finish()?;
        fs::write(dir.path().join(CONFIG_FILE), bytes)?;

        // Another process may have unpacked the same image meanwhile.
        let target = self.cache.join(&digest);
        fs::rename(dir.path(), &target).ok();
        self.cached(&digest).ok_or_else(|| invalid(format!("remove {}", target.display())))
    }

    /// Removes the least recently used images, and the remains of interrupted attempts.
    fn remove_unused(&self) -> io::Result<()> {
        let mut images = Vec::new();
        for entry in fs::read_dir(&self.cache)? {
            let dir = entry?.path();
            let age = |name| dir.join(name).metadata().ok()?.modified().ok()?.elapsed().ok();
            match age(CONFIG_FILE) {
                Some(age) => images.push((age, dir)),
                None if dir.join(ROOT_DIR).is_dir() && age(".") > Some(IN_USE_TIME) => {
                    fs::remove_dir_all(dir)?;
                }
                None => {}
            }
        }

        for (age, dir) in &images {
            let newer = images.iter().filter(|(other, _)| other < age).count();
            if newer >= CACHED_MAX && *age > IN_USE_TIME {
                // The rename keeps a partly removed image from being used.
                fs::rename(dir, TempDir::with_prefix_in("partial-", &self.cache)?.path()).ok();
            }
        }
        Ok(())
    }
}

/// Returns the hexadecimal part of a SHA-256 digest, which is safe as a file name.
fn parse_digest(text: &str) -> Option<&str> {
    let digits = text.trim().trim_start_matches("sha256:");
    (digits.len() == 64 && digits.bytes().all(|it| it.is_ascii_hexdigit())).then_some(digits)
}

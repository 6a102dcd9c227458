//! Reads a saved image in Docker's format or in the OCI layout, plain or with gzip or zstd.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use serde_json::Value;

use super::layers::BYTES_MAX;
use super::zstd::{ZstdReader, is_zstd};
use super::{invalid, notify};

/// This computer's architecture, as images name it.
pub(super) const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
/// An archive beyond one of these limits is refused.
const MEMBERS_MAX: usize = 10_000;
const DOCUMENT_BYTES_MAX: u64 = 4 << 20;
const LAYERS_MAX: usize = 1_000;
const NESTED_INDEXES_MAX: usize = 4;

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";
const NOT_AN_IMAGE: &str = "it is not an image archive; create one with docker save";

pub(super) struct Archive {
    file: File,
    /// The offset and the size of each member.
    members: BTreeMap<String, [u64; 2]>,
}

/// An image's names, and its members in the archive.
pub(super) struct Manifest {
    pub(super) names: Vec<String>,
    /// The digests of its manifest, and of the indexes that list it.
    pub(super) digests: Vec<String>,
    pub(super) config: String,
    pub(super) layers: Vec<String>,
}

/// Returns whether an entry of an index is for this computer, or for any.
fn is_native(descriptor: &Value) -> bool {
    let fits = |key, own: &str| descriptor["platform"].get(key).is_none_or(|it| it == own);
    fits("architecture", ARCHITECTURE) && fits("os", "linux")
}

fn names_of(descriptor: &Value) -> Vec<String> {
    let keys = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];
    let names = keys.iter().filter_map(|key| descriptor["annotations"][key].as_str());
    names.map(str::to_owned).collect()
}

impl Archive {
    /// A compressed archive is first expanded in `scratch_dir`.
    pub(super) fn open(path: &Path, scratch_dir: &Path) -> io::Result<Self> {
        let mut reader = BufReader::new(File::open(path)?);
        let start = reader.fill_buf()?;
        if !start.starts_with(GZIP_MAGIC) && !is_zstd(start) {
            return Self::from_file(reader.into_inner());
        }

        notify(&format!("decompressing {}", path.file_name().unwrap_or_default().display()));
        let mut file = tempfile::tempfile_in(scratch_dir)?;
        if io::copy(&mut decompress(reader)?.take(BYTES_MAX), &mut file)? == BYTES_MAX {
            return Err(invalid(format!("it is larger than {} GiB", BYTES_MAX >> 30)));
        }
        Self::from_file(file)
    }

    pub(super) fn from_file(mut file: File) -> io::Result<Self> {
        file.rewind()?;
        let length = file.metadata()?.len();
        let text =
            |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_start_matches(['.', '/']).to_owned();

        let mut members = BTreeMap::new();
        let mut links = Vec::new();
        // Without extended headers, the size of a name is bounded.
        for entry in tar::Archive::new(&file).entries_with_seek()?.raw(true) {
            if members.len() + links.len() >= MEMBERS_MAX {
                return Err(invalid(NOT_AN_IMAGE));
            }
            let entry = entry.map_err(|_| invalid(NOT_AN_IMAGE))?;
            if entry.raw_file_position().saturating_add(entry.size()) > length {
                return Err(invalid("it is truncated"));
            }
            let name = text(&entry.path_bytes());
            match entry.link_name_bytes() {
                Some(target) => links.push((name, text(&target))),
                None => drop(members.insert(name, [entry.raw_file_position(), entry.size()])),
            }
        }

        // A layer that occurs twice is stored once.
        for (name, target) in links {
            if let Some(&extent) = members.get(&target) {
                members.insert(name, extent);
            }
        }
        Ok(Self { file, members })
    }

    pub(super) fn manifests(&self) -> io::Result<Vec<Manifest>> {
        let manifests: Vec<Manifest> = if self.members.contains_key("manifest.json") {
            let texts = |list| array_items(list).filter_map(Value::as_str).map(str::to_owned);
            let list = self.read_json("manifest.json")?;
            // Recent versions of Docker write both formats, and only the index has digests.
            let indexed = self.read_index().unwrap_or_default();
            let manifests = array_items(&list).map(|image| {
                let same = indexed.iter().filter(|it| image["Config"] == it.config);
                Manifest {
                    names: texts(&image["RepoTags"]).collect(),
                    digests: same.flat_map(|it| it.digests.clone()).collect(),
                    config: image["Config"].as_str().unwrap_or_default().to_owned(),
                    layers: texts(&image["Layers"]).collect(),
                }
            });
            manifests.collect()
        } else if self.members.contains_key("index.json") {
            self.read_index()?
        } else {
            return Err(invalid(NOT_AN_IMAGE));
        };

        if manifests.iter().any(|manifest| manifest.layers.len() > LAYERS_MAX) {
            return Err(invalid(format!("an image has more than {LAYERS_MAX} layers")));
        }
        Ok(manifests)
    }

    fn read_index(&self) -> io::Result<Vec<Manifest>> {
        let index = self.read_json("index.json")?;
        // The blobs of other platforms may be absent.
        let native = Vec::from_iter(array_items(&index["manifests"]).filter(|it| is_native(it)));
        if native.is_empty() {
            return Err(invalid(format!("it has no image for linux/{ARCHITECTURE}")));
        }

        let mut manifests = Vec::new();
        for descriptor in native {
            let mut manifest = self.read_oci_manifest(descriptor)?;
            if manifest.names.is_empty() {
                manifest.names = names_of(&index);
            }
            manifests.push(manifest);
        }
        Ok(manifests)
    }

    fn read_oci_manifest(&self, descriptor: &Value) -> io::Result<Manifest> {
        let blob = |descriptor: &Value| {
            format!("blobs/{}", descriptor["digest"].as_str().unwrap_or_default().replace(':', "/"))
        };

        // An image for several platforms has an index of its own.
        let mut manifest = self.read_json(&blob(descriptor))?;
        let mut digests = vec![descriptor["digest"].clone()];
        for _ in 0..NESTED_INDEXES_MAX {
            let native = array_items(&manifest["manifests"]).find(|it| is_native(it));
            let Some(native) = native else { break };
            digests.push(native["digest"].clone());
            manifest = self.read_json(&blob(native))?;
        }

        Ok(Manifest {
            names: names_of(descriptor),
            digests: digests.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            config: blob(&manifest["config"]),
            layers: array_items(&manifest["layers"]).map(blob).collect(),
        })
    }

    pub(super) fn read_document(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut member = self.open_member(name)?;
        if member.limit() > DOCUMENT_BYTES_MAX {
            return Err(invalid(format!("{name} is larger than {} MiB", DOCUMENT_BYTES_MAX >> 20)));
        }
        let mut bytes = Vec::new();
        member.read_to_end(&mut bytes).map(|_| bytes)
    }

    pub(super) fn read_layer(&self, name: &str) -> io::Result<Box<dyn Read + '_>> {
        decompress(BufReader::with_capacity(1 << 16, self.open_member(name)?))
    }

    fn read_json(&self, name: &str) -> io::Result<Value> {
        let parsed = serde_json::from_slice(&self.read_document(name)?);
        parsed.map_err(|error| invalid(format!("{name}: {error}")))
    }

    fn open_member(&self, name: &str) -> io::Result<io::Take<&File>> {
        let missing = || invalid(format!("it lacks {name}"));
        let [offset, size] = *self.members.get(name).ok_or_else(missing)?;
        (&self.file).seek(SeekFrom::Start(offset))?;
        Ok((&self.file).take(size))
    }
}

fn decompress<'r>(mut reader: impl BufRead + 'r) -> io::Result<Box<dyn Read + 'r>> {
    match reader.fill_buf()? {
        start if start.starts_with(GZIP_MAGIC) => Ok(Box::new(MultiGzDecoder::new(reader))),
        start if is_zstd(start) => Ok(Box::new(ZstdReader::new(Box::new(reader)))),
        _ => Ok(Box::new(reader)),
    }
}

fn array_items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

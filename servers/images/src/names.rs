//! Decides whether an image in an archive is the one that a service names.

use std::path::Path;

use super::archive::Manifest;

/// The evidence that an image is the requested one, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Match {
    /// The archive records only a tag, as `skopeo copy … oci-archive:FILE:TAG` does.
    Tag,
    /// It records at most a tag, but its file is named after the repository.
    FileName,
    /// It has the name, but not the requested digest, which `docker save` does not preserve.
    NameWithoutDigest,
    Exact,
}

/// The parts of `REPOSITORY[:TAG][@DIGEST]`.
struct Reference<'n> {
    /// Without the prefixes that engines add by default.
    repository: &'n str,
    tag: Option<&'n str>,
    digest: Option<&'n str>,
}

impl<'n> Reference<'n> {
    fn parse(text: &'n str) -> Self {
        let (name, digest) = text.split_once('@').map_or((text, None), |it| (it.0, Some(it.1)));
        let (repository, tag) = match name.rsplit_once(':') {
            // A colon before a slash starts the port of a registry.
            Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
            _ => (name, digest.is_none().then_some("latest")),
        };

        let prefixes = ["index.docker.io/", "docker.io/", "library/", "localhost/"];
        let repository = prefixes.into_iter().fold(repository, str::trim_start_matches);
        Self { repository, tag, digest }
    }
}

pub(super) fn compare(name: &str, manifest: &Manifest, archive: &Path) -> Option<Match> {
    let wanted = Reference::parse(name);
    let own = Vec::from_iter(manifest.names.iter().map(|it| Reference::parse(it)));
    let has_name = |it: &Reference<'_>| {
        it.repository == wanted.repository && (wanted.tag.is_none() || it.tag == wanted.tag)
    };

    if let Some(digest) = wanted.digest {
        let is_named = own.iter().any(|it| it.digest == wanted.digest);
        if is_named || manifest.digests.iter().any(|it| it == digest) {
            return Some(Match::Exact);
        } else if own.iter().any(|it| has_name(it) && it.digest.is_none()) {
            return Some(Match::NameWithoutDigest);
        }
    } else if own.iter().any(has_name) {
        return Some(Match::Exact);
    }

    let has_tag = matches!(&manifest.names[..], [only] if Some(only.as_str()) == wanted.tag);
    let file_name = archive.file_name()?.to_string_lossy();
    let is_named_after = file_name.split('.').next() == wanted.repository.rsplit('/').next();
    if is_named_after && (has_tag || own.is_empty()) {
        return Some(Match::FileName);
    }
    has_tag.then_some(Match::Tag)
}

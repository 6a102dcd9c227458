//! The image for holder containers.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use super::{capture_output, run_docker};

/// The image that `deploy/Dockerfile` builds, for computers on which squall is not a Linux program.
const PREBUILT_IMAGE: &str = "squall";

/// Builds an image from this executable and its libraries, so that nothing is downloaded. Returns
/// the image's name.
pub(super) fn build(tag: &str, context: &Path) -> Result<String, String> {
    if !cfg!(target_os = "linux") {
        let inspection = run_docker(["image", "inspect", PREBUILT_IMAGE]);
        return inspection.map(|_| PREBUILT_IMAGE.to_owned()).map_err(|_| {
            format!(
                "the image {PREBUILT_IMAGE} is missing; in squall's source directory, run: docker \
                 build -t {PREBUILT_IMAGE} -f deploy/Dockerfile ."
            )
        });
    }
    populate_build_context(context)
        .map_err(|error| format!("cannot write {}: {error}", context.display()))?;
    let args = ["build", "--quiet", "--force-rm", "--tag", tag].map(OsStr::new);
    run_docker(args.into_iter().chain([context.as_os_str()]))?;
    Ok(tag.to_owned())
}

fn populate_build_context(context: &Path) -> io::Result<()> {
    let (root, squall) = (context.join("root"), env::current_exe()?);
    fs::create_dir_all(&root)?;
    fs::copy(&squall, root.join("squall"))?;
    // `ldd` fails on a static executable, which needs no libraries.
    let libraries = capture_output(Command::new("ldd").arg(&squall)).unwrap_or_default();
    for library in libraries.split_whitespace().filter_map(|token| token.strip_prefix('/')) {
        let copy = root.join(library);
        fs::create_dir_all(copy.parent().unwrap_or(&root))?;
        fs::copy(Path::new("/").join(library), copy)?;
    }
    fs::write(context.join("Dockerfile"), "FROM scratch\nCOPY root /\n")
}

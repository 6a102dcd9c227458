//! Shifts the wall clock of a machine's servers with libfaketime.
//!
//! The library reads the offset from a file whenever a program asks the C library for the time.
//! Static programs and Go programs never do, which shows in that nothing reads the file.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use squall_world::knobs::Backend;

use crate::{Machines, Unavailable};

const LIBRARY: &str = "libfaketimeMT.so.1";
const OFFSET_FILE: &str = "offset";

/// The wall clock of one machine.
#[derive(Debug)]
pub struct Clock {
    dir: PathBuf,
    preloaded: String,
    #[cfg(target_os = "linux")]
    reads: nix::sys::inotify::Inotify,
}

impl Clock {
    /// Checks that clocks can be shifted with this back end.
    ///
    /// # Errors
    /// Fails if they cannot, or if libfaketime is not installed.
    pub fn check_supported(backend: Backend) -> Result<(), Unavailable> {
        if backend == Backend::Compose || !cfg!(target_os = "linux") {
            let why = "libfaketime cannot be loaded into these servers".to_owned();
            return Err(Unavailable { why, remedy: "use a TOML file on Linux" });
        }
        find_libfaketime().map(drop).ok_or_else(|| Unavailable {
            why: format!("{LIBRARY} is not installed"),
            remedy: "sudo apt install libfaketime",
        })
    }

    /// Creates the clock of a node, with no offset.
    ///
    /// # Errors
    /// Fails if [`Clock::check_supported`] does, or if the clock's files cannot be written.
    pub fn create(machines: &Machines, node: usize) -> io::Result<Self> {
        let library =
            find_libfaketime().ok_or_else(|| io::Error::other(format!("{LIBRARY} is missing")))?;
        let dir = machines.scratch_dir().join(format!("clock-{node}"));
        fs::create_dir(&dir)?;
        let libraries = build_nanosleep_shim(machines.scratch_dir()).into_iter().chain([library]);
        let libraries: Vec<_> = libraries.map(|path| path.display().to_string()).collect();
        let clock = Self {
            #[cfg(target_os = "linux")]
            reads: watch_reads(&dir)?,
            preloaded: libraries.join(":"),
            dir,
        };
        clock.set_offset(0).map(|()| clock)
    }

    /// Returns the environment variables that make a program use this clock.
    #[must_use]
    pub fn env(&self) -> Vec<(String, String)> {
        let file = self.dir.join(OFFSET_FILE).display().to_string();
        let variables = [
            ("LD_PRELOAD", &*self.preloaded),
            ("FAKETIME_TIMESTAMP_FILE", &file),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("FAKETIME_FORCE_MONOTONIC_FIX", "0"),
            ("FAKETIME_DISABLE_SHM", "1"),
            ("NO_FAKE_STAT", "1"),
        ];
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    /// Sets how far the clock is ahead.
    ///
    /// # Errors
    /// Fails if the clock's file cannot be written.
    pub fn set_offset(&self, offset_us: i64) -> io::Result<()> {
        let (sign, size) = (if offset_us < 0 { '-' } else { '+' }, offset_us.unsigned_abs());
        let temporary = self.dir.join("next");
        fs::write(&temporary, format!("{sign}{}.{:06}\n", size / 1_000_000, size % 1_000_000))?;
        fs::rename(temporary, self.dir.join(OFFSET_FILE))
    }

    /// Returns whether a program has read the clock since the previous call.
    #[must_use]
    pub fn was_read(&self) -> bool {
        #[cfg(target_os = "linux")]
        return self.reads.read_events().is_ok_and(|events| !events.is_empty());
        #[cfg(not(target_os = "linux"))]
        false
    }
}

#[cfg(target_os = "linux")]
fn watch_reads(dir: &Path) -> nix::Result<nix::sys::inotify::Inotify> {
    use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
    let reads = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC)?;
    reads.add_watch(dir, AddWatchFlags::IN_ACCESS).map(|_| reads)
}

/// Looks for libfaketime where distributions and its own `make install` put it.
fn find_libfaketime() -> Option<PathBuf> {
    let multiarch = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let directories = ["/usr/local/lib", &multiarch, "/usr/lib64", "/usr/lib"];
    let paths = directories.into_iter().map(|it| Path::new(it).join("faketime").join(LIBRARY));
    paths.into_iter().find(|path| path.is_file())
}

/// Compiles `nanosleep.c`, unless that has been done. Returns `None` without a C compiler.
fn build_nanosleep_shim(dir: &Path) -> Option<PathBuf> {
    let (source, library) = (dir.join("nanosleep.c"), dir.join("nanosleep.so"));
    if !source.exists() {
        fs::write(&source, include_str!("nanosleep.c")).ok()?;
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl");
        compiler.stdin(Stdio::null()).output().ok()?;
    }
    library.exists().then_some(library)
}

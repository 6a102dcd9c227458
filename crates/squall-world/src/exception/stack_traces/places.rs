//! Tells the frames of an application's own code from those of its runtime and its packages.

/// Parts of the paths of runtimes, of installed packages, and of squall's shims.
const LIBRARY_PATHS: &[&str] = &[
    "/lib/python",
    "/lib64/python",
    "site-packages/",
    "dist-packages/",
    "node_modules/",
    "/pkg/mod/",
    "@v",
    "vendor/",
    "squall_shim",
    "squall_reuse",
    "fork_server",
];
/// Python packages that surround most handlers. `pip install --target` puts them anywhere.
const PYTHON_PACKAGES: &[&str] = &[
    "aiohttp",
    "anyio",
    "asgiref",
    "asyncpg",
    "celery",
    "django",
    "fastapi",
    "flask",
    "gunicorn",
    "psycopg",
    "psycopg2",
    "redis",
    "rest_framework",
    "sqlalchemy",
    "starlette",
    "uvicorn",
    "werkzeug",
];
/// The parts of Go's standard library that surround most handlers. With `-trimpath`, their paths
/// look like the application's.
const GO_PACKAGES: &[&str] = &["database", "encoding", "log", "net", "reflect", "runtime", "sync"];

/// A line that may be in the application's code.
#[derive(Debug)]
pub(super) struct Place {
    path: String,
    line: u32,
}

impl Place {
    fn new(path: &str, line: &str, project: &str) -> Option<Self> {
        let path = path.strip_prefix(project).unwrap_or(path).trim_start_matches("./");

        // Evaluated and built-in code has names such as `<string>` and `node:events`.
        let is_file = !path.contains(['<', ':']);
        let is_own = is_file && !LIBRARY_PATHS.iter().any(|part| path.contains(part));
        Some(Self { path: path.to_owned(), line: line.parse().ok().filter(|_| is_own)? })
    }

    /// Returns a higher number for a file inside the project than for one outside.
    pub(super) fn rank(&self) -> u8 {
        u8::from(!self.path.starts_with('/'))
    }

    pub(super) fn to_text(&self) -> String {
        format!("{}:{}", self.path, self.line)
    }
}

/// Reads `File "/a/views.py", line 3, in f`.
pub(super) fn python_place(line: &str, project: &str) -> Option<Place> {
    let (path, rest) = line.trim_start().strip_prefix("File \"")?.split_once("\", line ")?;
    let place = Place::new(path, rest.split(',').next()?, project)?;

    // A directory at the top of the project is its own, whatever its name.
    let mut directories = place.path.split('/').skip(1);
    let is_package = directories.any(|name| PYTHON_PACKAGES.contains(&name));
    (!is_package && path.ends_with(".py")).then_some(place)
}

/// Removes the indentation of a frame, and the brace with which Node.js begins the properties.
pub(super) fn trim_frame(line: &str) -> &[u8] {
    line.trim().trim_end_matches(" {").as_bytes()
}

/// Reads `at f (/a/app.js:3:7)` or `at async file:///a/app.js:3:7`. Java's frames have no path, and
/// so no place.
pub(super) fn script_place(line: &str, project: &str) -> Option<Place> {
    let frame = line.trim().trim_end_matches(" {").strip_prefix("at ")?;
    let location = match frame.strip_suffix(')') {
        Some(frame) => frame.split_once(" (")?.1,
        None => frame.trim_start_matches("async "),
    };
    let (location, _column) = location.trim_start_matches("file://").rsplit_once(':')?;
    let (path, line) = location.rsplit_once(':')?;
    Place::new(path, line, project)
}

/// Reads `/a/main.go:3 +0x1d`, given the preceding line with the function.
pub(super) fn go_place(function: &str, line: &str, project: &str) -> Option<Place> {
    let (path, line) = line.trim().split(" +0x").next()?.rsplit_once(':')?;
    let package = function.split('.').next()?;
    let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);

    let is_standard = GO_PACKAGES.contains(&package.split('/').next()?)
        || directory.ends_with(&format!("/src/{package}")) && !path.starts_with(project);
    let is_call = !function.starts_with("panic(") && !function.starts_with("created by ");
    Place::new(path, line, project).filter(|_| is_call && !is_standard)
}

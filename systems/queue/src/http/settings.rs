//! Operator settings for the HTTP API.

/// Settings of the HTTP API. Each corresponds to an environment variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `LEASE_MS`: lease duration, unless the worker requests a different one.
    pub lease_ms: u64,
    /// `REQUIRE_LEASE`: whether every report needs a lease, even if only one worker can have sent
    /// it.
    pub requires_lease: bool,
    /// `MAX_PENDING`: number of waiting tasks at which new tasks are refused.
    pub waiting_max: u64,
    /// `MAX_BYTES`: total size of all tasks at which new tasks are refused. Tasks are held in
    /// memory.
    pub bytes_max: u64,
    /// `BACKOFF_BASE_MS`: the delay after the first failed attempt is random, up to twice this
    /// value.
    pub backoff_ms: u32,
    /// `BACKOFF_MAX_MS`: maximum delay between attempts.
    pub backoff_max_ms: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            lease_ms: 30_000,
            requires_lease: false,
            waiting_max: 10_000,
            bytes_max: 1 << 30,
            backoff_ms: 1_000,
            backoff_max_ms: 60_000,
        }
    }
}

impl Settings {
    /// Reads the settings through `value`, using the default for any variable that is not set.
    ///
    /// # Errors
    /// Returns a message naming the variable that is not a number or is too large.
    pub fn read(value: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let mut settings = Self::default();
        let number = |name: &str, max: u64, usual: u64| match value(name) {
            None => Ok(usual),
            Some(text) => match text.parse() {
                Ok(number) if number <= max => Ok(number),
                _ => Err(format!("{name}={text}: expected a number up to {max}")),
            },
        };
        let short = |name: &str, usual: u32| {
            let read = number(name, u32::MAX.into(), usual.into());
            read.map(|it| u32::try_from(it).unwrap_or(u32::MAX))
        };
        settings.lease_ms = number("LEASE_MS", super::work::LEASE_MS_MAX, settings.lease_ms)?;
        settings.requires_lease = number("REQUIRE_LEASE", 1, 0)? == 1;
        settings.waiting_max = number("MAX_PENDING", u64::MAX, settings.waiting_max)?;
        settings.bytes_max = number("MAX_BYTES", u64::MAX, settings.bytes_max)?;
        settings.backoff_ms = short("BACKOFF_BASE_MS", settings.backoff_ms)?;
        settings.backoff_max_ms = short("BACKOFF_MAX_MS", settings.backoff_max_ms)?;
        Ok(settings)
    }
}

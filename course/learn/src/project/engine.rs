//! Chooses how a learner's service runs: on the shims if it can, so that every system gives the
//! same verdict, and otherwise on the system-call layer or in real time.

use std::sync::{Mutex, PoisonError};

use crate::platform;

/// A way to run a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    Shims,
    Layer,
    RealTime,
}

/// The engine of a service, which changes whenever the service turns out to need another one.
#[derive(Debug)]
pub(super) struct EngineChoice(Mutex<Choice>);

#[derive(Debug)]
struct Choice {
    engine: Engine,
    /// The reason why the previous engine was given up.
    reason: String,
    has_told_reason: bool,
}

impl Engine {
    /// Returns the engine to try if this one cannot run a service.
    pub(crate) fn fallback(self) -> Self {
        match self {
            Self::Shims if platform::check_layer().is_ok() => Self::Layer,
            Self::Shims | Self::Layer | Self::RealTime => Self::RealTime,
        }
    }

    /// Returns the value of `--engine`, or `None` for real time.
    pub(super) const fn flag(self) -> Option<&'static str> {
        match self {
            Self::Shims => Some("shims"),
            Self::Layer => Some("layer"),
            Self::RealTime => None,
        }
    }
}

impl EngineChoice {
    pub(super) const fn new(engine: Engine, reason: String) -> Self {
        Self(Mutex::new(Choice { engine, reason, has_told_reason: false }))
    }

    pub(super) fn current(&self) -> Engine {
        self.lock().engine
    }

    /// Switches to the next engine, because the current one cannot run the service.
    pub(super) fn fall_back(&self, reason: String) {
        let mut choice = self.lock();
        choice.engine = choice.engine.fallback();
        choice.reason = reason;
    }

    /// Returns why the service runs in real time, if it does.
    pub(super) fn real_time_reason(&self) -> Option<String> {
        let choice = self.lock();
        (choice.engine == Engine::RealTime).then(|| choice.reason.clone())
    }

    /// Returns why the service runs on the layer, if it does. A check says that only once.
    pub(super) fn take_layer_reason(&self) -> Option<String> {
        let mut choice = self.lock();
        let is_news =
            choice.engine == Engine::Layer && !std::mem::replace(&mut choice.has_told_reason, true);
        is_news.then(|| choice.reason.lines().next().unwrap_or_default().to_owned())
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Choice> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

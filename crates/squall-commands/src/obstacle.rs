//! The reasons why servers cannot be tested in virtual time.

use std::path::Path;

use squall_terminal::exit::{Cause, Failure};
use squall_world::Plan;

use crate::test::unready::save_startup;

const DIVERGENCE: &str = "two runs of one seed differed, so a server depends on something that is \
    not simulated, such as a file that another program changes";

/// A reason why simulated runs of some servers mean nothing.
#[derive(Debug)]
pub(crate) enum Obstacle {
    /// Two runs of one plan have differed.
    Divergence,
    /// A program has done something that the simulation lacks.
    Unsupported(Failure),
    /// A server has failed to start, or has crashed without any fault.
    ServerFailure(Failure),
    /// An application is running, but responds with errors. It would do so in real time too.
    Rejection(Failure),
    /// A program has exceeded a limit. In real time, nothing would stop it.
    OverLimit(Failure),
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        match failure.cause() {
            Cause::NotSimulated => Self::Unsupported(failure),
            Cause::OverLimit => Self::OverLimit(failure),
            Cause::Rejected | Cause::RejectedOverHttp => Self::Rejection(failure),
            _ => Self::ServerFailure(failure),
        }
    }
}

impl Obstacle {
    /// Returns whether it is safe and useful to try real time instead.
    pub(crate) const fn allows_real_time(&self) -> bool {
        !matches!(self, Self::OverLimit(_) | Self::Rejection(_))
    }

    /// Returns whether the servers have failed, which they may well do in real time too.
    #[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a browser runs no servers"))]
    pub(crate) const fn is_server_failure(&self) -> bool {
        matches!(self, Self::ServerFailure(_) | Self::Rejection(_))
    }

    /// Saves a run of `plan`, if the obstacle is that its servers never become ready.
    pub(crate) fn save_if_not_ready(self, plan: Plan, store: &Path) -> Self {
        match self {
            Self::ServerFailure(failure) => Self::ServerFailure(save_startup(failure, plan, store)),
            other => other,
        }
    }

    /// Describes it on one line.
    pub(crate) fn summary(&self) -> &str {
        match self {
            Self::Divergence => DIVERGENCE,
            Self::Unsupported(it)
            | Self::ServerFailure(it)
            | Self::Rejection(it)
            | Self::OverLimit(it) => it.summary(),
        }
    }

    /// Describes it, with the end of a server's log if that explains it.
    pub(crate) fn into_text(self) -> String {
        match self {
            Self::Divergence => DIVERGENCE.to_owned(),
            Self::Unsupported(it)
            | Self::ServerFailure(it)
            | Self::Rejection(it)
            | Self::OverLimit(it) => it.into_text(),
        }
    }

    /// Returns the error of a command that does not continue in real time.
    pub(crate) fn into_failure(self) -> Failure {
        match self {
            Self::Divergence | Self::Unsupported(_) => impossible(&self.into_text()),
            Self::OverLimit(failure) => failure,
            Self::Rejection(failure) if failure.cause() == Cause::RejectedOverHttp => failure,
            // Most servers that fail to start would do so on any kernel.
            Self::ServerFailure(failure) | Self::Rejection(failure) => {
                Failure::environment(format!(
                    "{}\nto rule out the simulation as the cause, try --clock wall",
                    failure.text()
                ))
            }
        }
    }
}

/// Returns the error for `--clock virtual`, given the reason why that is not possible.
pub(crate) fn impossible(why: &str) -> Failure {
    Failure::environment(format!(
        "--clock virtual is not possible: {why}{}",
        crate::platform::container_hint()
    ))
}

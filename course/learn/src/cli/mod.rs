//! The arguments and help texts of `squall learn` and `squall new`.

#![expect(missing_docs, reason = "clap would show the text in the help")]

pub(crate) mod fixture;
pub mod learn;
pub mod new;

pub(crate) use self::learn::{
    AnyLearnCommand, LearnArgs, LearnCommand, LessonArgs, LoadArgs, SaveFaultsArgs, SolutionArgs,
    StartArgs,
};
pub(crate) use self::new::NewArgs;

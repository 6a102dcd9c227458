//! Languages that lack a starter, and how they differ from misspelled names.

use squall_terminal::exit::Failure;
use squall_terminal::suggestions::{is_typo, unknown_name_message};

use super::{LANGUAGES, language_name, language_names, starter_source, starters};

/// Fails if `name` is a misspelling of a language with a library. Any other name may be a language.
pub(crate) fn check_language_spelling(name: &str) -> Result<(), Failure> {
    let typed = name.trim().to_lowercase();
    let resembles = |known: &str| {
        let is_reordered = typed.len() == known.len() && known.chars().all(|it| typed.contains(it));
        // The first letter tells PureScript from TypeScript.
        is_reordered || (typed.get(..1) == known.get(..1) && is_typo(&typed, &[known]))
    };
    let is_misspelled = typed.is_empty() || language_names().chain(["golang"]).any(resembles);
    if language_name(name).is_some() || !is_misspelled {
        return Ok(());
    }

    let known: Vec<_> = language_names().collect();
    Err(Failure::usage(unknown_name_message("language", name, &known)))
}

/// Returns the error for `what`, such as a sample solution, which exists only in other languages.
pub(crate) fn missing_language_error<'a>(
    what: &str,
    name: &str,
    available: impl IntoIterator<Item = &'a str>,
) -> Failure {
    check_language_spelling(name).err().unwrap_or_else(|| {
        let available = available.into_iter().collect::<Vec<_>>().join(", ");
        Failure::usage(format!("there is no {what} in {name:?}; choose one of: {available}"))
    })
}

/// Returns the error of `squall new` for a language without a library.
pub(super) fn missing_library_error(name: &str) -> Failure {
    check_language_spelling(name).err().unwrap_or_else(|| {
        Failure::usage(format!(
            "{}; or write the node without a library, following: squall doc protocol",
            missing_language_error("starter", name, language_names()).text()
        ))
    })
}

/// Returns a node with one example handler, if the language has a library.
pub(crate) fn skeleton(name: &str) -> Option<String> {
    let language = LANGUAGES.iter().find(|it| it.name == name)?;
    let mut starter = starters().find(|it| it.workload == "echo")?;
    starter.description =
        "A skeleton. Replace the echo handler with those that README.md describes.";
    starter_source(language, &starter).ok()
}

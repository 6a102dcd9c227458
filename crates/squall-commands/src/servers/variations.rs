//! Parses `--variations`.

use squall_terminal::exit::Failure;
use squall_terminal::suggestions::unknown_name_message;
use squall_world::variations::Variation;

/// Returns the variations of a hunt. Each word of the list changes the default set.
pub(crate) fn parse(list: Option<&str>, all: &[Variation]) -> Result<Vec<Variation>, Failure> {
    let mut enabled: Vec<bool> = all.iter().map(|variation| variation.is_default()).collect();
    let names: Vec<String> = all.iter().map(|it| it.name()).collect();
    let list = list.map_or("", |list| if list.is_empty() { "none" } else { list });
    for word in list.split(',').map(str::trim).filter(|word| !word.is_empty()) {
        let name = word.strip_prefix("no-").unwrap_or(word);
        match names.iter().position(|known| known == name) {
            Some(index) => enabled[index] = name == word,
            None if word == "none" || word == "all" => enabled.fill(word == "all"),
            None => {
                let known: Vec<_> =
                    names.iter().map(String::as_str).chain(["none", "all"]).collect();
                return Err(Failure::usage(unknown_name_message("variation", name, &known)));
            }
        }
    }
    Ok(all.iter().zip(enabled).filter_map(|(it, is_on)| is_on.then_some(*it)).collect())
}

/// Returns whether a list asks for a variation, by its name or with `all`.
pub(crate) fn asks_for(list: Option<&str>, variation: Variation) -> bool {
    let name = variation.name();
    list.unwrap_or_default().split(',').map(str::trim).any(|word| word == name || word == "all")
}

//! Reads the settings that a Dockerfile gives its containers, without building it.

use std::collections::BTreeMap;

use parse_dockerfile::{Command, Instruction, Stage};
use serde_json::Value;

/// The settings of one build stage. Those of a base image are unknown, and `$NAME` stays as it is.
#[derive(Clone, Debug, Default)]
pub(super) struct ImageSettings {
    pub(super) environment: BTreeMap<String, String>,
    /// The arguments of `ENTRYPOINT`: a shell command, or a JSON array.
    pub(super) entrypoint: Option<String>,
    /// The arguments of `CMD`, in the same form.
    pub(super) command: Option<String>,
}

impl ImageSettings {
    /// Returns the settings of the stage `target`, or else of the last one.
    pub(super) fn parse(text: &str, target: Option<&str>) -> Result<Self, String> {
        let dockerfile =
            parse_dockerfile::parse(text).map_err(|error| format!("is invalid: {error}"))?;

        // A stage inherits the settings of its base, which can only be an earlier stage.
        let mut named_stages = BTreeMap::<String, Self>::new();
        let mut settings = Self::default();
        for Stage { from, instructions, .. } in dockerfile.stages() {
            let base = named_stages.get(&from.image.value.to_lowercase());
            settings = base.cloned().unwrap_or_default();
            for instruction in instructions {
                settings.apply(instruction);
            }
            if let Some((_, name)) = &from.as_ {
                named_stages.insert(name.value.to_lowercase(), settings.clone());
            }
        }

        let Some(name) = target else { return Ok(settings) };
        named_stages.remove(&name.to_lowercase()).ok_or_else(|| format!("has no stage {name}"))
    }

    fn apply(&mut self, instruction: &Instruction<'_>) {
        match instruction {
            Instruction::Env(env) => self.environment.extend(parse_env(&env.arguments.value)),
            Instruction::Entrypoint(entry) => self.entrypoint = command_text(&entry.arguments),
            Instruction::Cmd(cmd) => self.command = command_text(&cmd.arguments),
            _ => {}
        }
    }
}

fn command_text(command: &Command<'_>) -> Option<String> {
    match command {
        Command::Shell(line) => Some(line.value.to_owned()),
        Command::Exec(words) => {
            Some(Value::from_iter(words.value.iter().map(|word| &*word.value)).to_string())
        }
        _ => None,
    }
}

/// Parses `NAME=VALUE…`, or the older form `NAME VALUE`.
fn parse_env(arguments: &str) -> Vec<(String, String)> {
    let words = shlex::split(arguments).unwrap_or_default();
    if let Some((name, value)) = words.split_first()
        && !name.contains('=')
    {
        return vec![(name.clone(), value.join(" "))];
    }

    let pairs = words.iter().filter_map(|word| word.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
FROM golang AS build
ENV CGO_ENABLED=0
FROM --platform=linux/amd64 debian AS base
env HOST=0.0.0.0 \\
  # A comment does not end an instruction.
  SHARDS=\"a=n1 b=n2\"
CMD [\"server\"]
FROM base
ENV DATA_DIR /var/lib/kv
CMD files
";

    fn list_variables(settings: &ImageSettings) -> Vec<String> {
        settings.environment.iter().map(|(name, value)| format!("{name}={value}")).collect()
    }

    #[test]
    fn the_last_stage_has_only_its_own_settings_and_those_of_its_base() {
        let settings = ImageSettings::parse(TEXT, None).unwrap();
        let expected = ["DATA_DIR=/var/lib/kv", "HOST=0.0.0.0", "SHARDS=a=n1 b=n2"];
        assert_eq!(list_variables(&settings), expected);
        assert_eq!(settings.command.as_deref(), Some("files"));
    }

    #[test]
    fn a_target_selects_its_stage() {
        let settings = ImageSettings::parse(TEXT, Some("build")).unwrap();
        assert_eq!(list_variables(&settings), ["CGO_ENABLED=0"]);
        assert_eq!(ImageSettings::parse(TEXT, Some("test")).unwrap_err(), "has no stage test");
        assert!(ImageSettings::parse("", None).unwrap_err().contains("FROM"));
    }

    #[test]
    fn a_here_document_has_no_instructions() {
        let text = "FROM debian\nCMD [\"kv\", \"-v\"]\nRUN <<END\nenv A=1 true\nEND\n";
        let settings = ImageSettings::parse(text, None).unwrap();
        assert_eq!(settings.environment, BTreeMap::new());
        assert_eq!(settings.command.as_deref(), Some(r#"["kv","-v"]"#));
    }
}

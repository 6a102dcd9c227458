//! Names the flag for a cluster file, a test command or a node program that was given without one.

use std::path::Path;

use squall_terminal::out::shell_quote;
use squall_workbench::workloads::descriptor;

use super::TestArgs;

const CLUSTER_EXTENSIONS: [&str; 3] = ["toml", "yaml", "yml"];

impl TestArgs {
    /// Returns the correction for arguments that name no workload, if their purpose is clear.
    pub(crate) fn explain_missing_flag(&self) -> Option<String> {
        let verb = self.verb_name();
        let first = self.words.first().or(self.args.first())?;
        if descriptor(first).is_some() || self.cluster.is_some() || !self.bin.is_empty() {
            return None;
        }

        if let Some(correction) = self.explain_cluster_file(first) {
            return Some(correction);
        }

        let is_command = is_on_path(first) || self.words.is_empty() && !first.starts_with('-');
        if !is_command {
            return None;
        }
        let words = Vec::from_iter(self.words.iter().chain(&self.args));
        let command = match words[..] {
            [whole] => whole.clone(),
            _ => Vec::from_iter(words.iter().map(|word| shell_quote(word))).join(" "),
        };
        let command = shell_quote(&command);
        Some(format!("a test command needs a flag: squall {verb} --command {command}"))
    }

    /// Returns the correction for the arguments of a built-in node, if they name the user's files.
    pub(crate) fn explain_node_args(&self, workload: &str, args: &[String]) -> Option<String> {
        let (first, rest) = args.split_first()?;
        if first.starts_with('-') || self.cluster.is_some() {
            return None;
        }
        if let Some(correction) = self.explain_cluster_file(first) {
            return Some(correction);
        }
        if !args.iter().any(|arg| arg.contains(['.', '/']) && Path::new(arg).is_file()) {
            return None;
        }

        let mut words = vec![self.verb_name(), workload, "--bin", first];
        words.extend((!rest.is_empty()).then_some("--"));
        words.extend(rest.iter().map(String::as_str));
        let line = Vec::from_iter(words.into_iter().map(shell_quote)).join(" ");
        Some(format!("a node program needs a flag: squall {line}"))
    }

    fn explain_cluster_file(&self, word: &str) -> Option<String> {
        let extension = Path::new(word).extension()?;
        CLUSTER_EXTENSIONS.iter().any(|it| extension.eq_ignore_ascii_case(it)).then(|| {
            let (verb, file) = (self.verb_name(), shell_quote(word));
            format!("a cluster file needs a flag: squall {verb} --cluster {file}")
        })
    }

    const fn verb_name(&self) -> &'static str {
        if self.is_hunt { "hunt" } else { "test" }
    }
}

fn is_on_path(command: &str) -> bool {
    let program = command.split(' ').next().unwrap_or_default();
    let path = std::env::var_os("PATH").unwrap_or_default();
    !program.contains('/') && std::env::split_paths(&path).any(|dir| dir.join(program).is_file())
}

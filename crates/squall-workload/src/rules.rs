//! Rules of built-in nodes that can be disabled to show why they are needed.
//!
//! `squall test -w WORKLOAD … -- --without RULE` runs a node with one rule disabled. Nothing else
//! changes, so clients see exactly the anomaly that this rule prevents.

/// A part of a node's protocol that can be disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The rule's name.
    pub name: &'static str,
    /// A description of the node's behavior without the rule.
    pub without: &'static str,
    /// The anomaly that clients see without the rule.
    pub anomaly: &'static str,
    /// Flags for `squall test` that expose the anomaly within twenty seeds.
    pub flags: &'static str,
}

/// The rules that a node follows: either all of them, or all but one.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    disabled_rule: Option<&'static str>,
}

impl Rules {
    /// Parses the arguments of a node whose only option is `--without RULE`.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and a rule in `known`.
    pub fn parse(args: &[String], known: &'static [Rule]) -> Result<Self, String> {
        let found = match args {
            [] => return Ok(Self::default()),
            [flag, name] if flag == "--without" => known.iter().find(|rule| rule.name == name),
            _ => None,
        };
        match found {
            Some(rule) => Ok(Self { disabled_rule: Some(rule.name) }),
            None => {
                let names: Vec<_> = known.iter().map(|rule| rule.name).collect();
                let (args, names) = (args.join(" "), names.join(", "));
                Err(format!("this built-in node takes only --without RULE ({names}), got {args:?}"))
            }
        }
    }

    /// Returns whether `rule` is enabled.
    pub fn is_enabled(self, rule: &Rule) -> bool {
        self.disabled_rule != Some(rule.name)
    }
}

/// Parses `--without RULE` for a node that also has other options. Returns `None` for any other
/// arguments.
///
/// # Errors
/// If the rule is unknown.
pub fn parse_disabled_rule(
    args: &[String],
    known: &'static [Rule],
) -> Result<Option<&'static str>, String> {
    let [flag, name] = args else { return Ok(None) };
    if flag != "--without" {
        return Ok(None);
    }
    let rule = known.iter().find(|rule| rule.name == name);
    match rule {
        Some(rule) => Ok(Some(rule.name)),
        // Raft's rules are among the node's other options.
        None if squall_replica::Rule::find(name).is_some() => Ok(None),
        None => {
            let names: Vec<_> = known.iter().map(|rule| rule.name).collect();
            Err(format!("--without {name}: unknown rule; expected one of: {}", names.join(", ")))
        }
    }
}

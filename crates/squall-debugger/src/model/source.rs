//! A source file, as its recorder describes it.

use serde::Deserialize;
use serde_json::Value;
use squall_collections::SortedMap;
use squall_terminal::secrets::MASK;

use super::flows::{Expression, Flow, Site};

#[derive(Debug, Deserialize)]
pub(crate) struct Source {
    /// It is 2 if the statements have flows, and absent in older recordings.
    v: Option<u32>,
    pub(crate) path: String,
    pub(crate) text: String,
    pub(crate) functions: Vec<Function>,
    pub(crate) statements: Vec<Statement>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) line: u32,
    #[serde(default)]
    pub(crate) parameters: Vec<Flow>,
    /// The name by which a constructor is called.
    pub(crate) class: Option<String>,
    /// The number of its parameters, if the program binds arguments to it in advance.
    pub(crate) bound: Option<usize>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Statement {
    pub(crate) line: u32,
    pub(crate) end: u32,
    pub(crate) function: usize,
    pub(crate) kind: StatementKind,
    pub(crate) parent: Option<usize>,
    pub(crate) branch: Option<Branch>,
    pub(crate) reads: Vec<Read>,
    pub(crate) writes: Vec<Vec<Value>>,
    pub(crate) calls: Vec<String>,
    pub(crate) flows: Vec<Flow>,
    pub(crate) sites: Vec<Site>,
    /// The conditions that directly decide whether it runs. All precede it.
    #[serde(skip)]
    pub(crate) guards: Vec<usize>,
    /// Whether it is a condition with a first branch, rather than a switch.
    #[serde(skip)]
    pub(crate) has_outcome: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StatementKind {
    Condition,
    Loop,
    Return,
    Exit,
    Declaration,
    #[default]
    #[serde(other)]
    Plain,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Branch {
    Else,
    Case,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Read {
    pub(crate) text: String,
    pub(crate) path: Vec<Value>,
}

impl Source {
    pub(super) fn parse(description: &Value) -> Option<Self> {
        let mut source = Self::deserialize(description).ok()?;
        for (index, statement) in source.statements.iter_mut().enumerate() {
            source.functions.get(statement.function)?;
            statement.parent = statement.parent.filter(|parent| *parent < index);
            statement.end = statement.end.max(statement.line);
        }
        source.find_guards();
        Some(source)
    }

    /// Returns whether two files are equal, apart from the lines that have a mask in either. Which
    /// secrets are known, and their numbers, depend on the process that has made a recording.
    pub(crate) fn has_same_code(&self, other: &str) -> bool {
        let mut pairs = self.text.lines().zip(other.lines());
        self.text.lines().count() == other.lines().count()
            && pairs
                .all(|(own, others)| own == others || own.contains(MASK) || others.contains(MASK))
    }

    /// A statement depends on the condition around it, and on the last earlier one that can leave
    /// its block.
    fn find_guards(&mut self) {
        let statements = &mut self.statements;

        // For each compound statement, the conditions in it that lead to a jump.
        let mut exits = vec![Vec::new(); statements.len()];
        for statement in &*statements {
            if matches!(statement.kind, StatementKind::Return | StatementKind::Exit) {
                let mut path = Vec::new();
                for outer in
                    std::iter::successors(statement.parent, |inner| statements[*inner].parent)
                {
                    path.push(outer);
                    exits[outer].extend_from_slice(&path);
                }
            }
        }

        let mut last_exits: SortedMap<_, usize> = SortedMap::new();
        for index in 0..statements.len() {
            let Statement { function, parent, branch, .. } = statements[index];
            let block = (function, parent, branch);
            let earlier =
                last_exits.get(&block).into_iter().flat_map(|last| &exits[*last]).copied();
            statements[index].guards = earlier.filter(|exit| *exit < index).chain(parent).collect();

            if !exits[index].is_empty() {
                last_exits.insert(block, index);
            }
            if let (Some(parent), None) = (parent, branch) {
                statements[parent].has_outcome =
                    statements[parent].kind == StatementKind::Condition;
            }
        }
    }

    pub(crate) const fn has_flows(&self) -> bool {
        self.v.is_some()
    }

    /// Returns whether an assignment copies a struct or an array, rather than a reference.
    pub(crate) fn has_value_types(&self) -> bool {
        self.path.ends_with(".go")
    }

    /// Returns whether an empty collection counts as false.
    pub(crate) fn has_false_collections(&self) -> bool {
        self.path.ends_with(".py")
    }

    /// Returns whether a statement is `outer`, or in its body.
    pub(crate) fn is_within(&self, statement: usize, outer: usize) -> bool {
        let parent = |index: &usize| self.statements[*index].parent;
        std::iter::successors(Some(statement), parent).any(|index| index == outer)
    }

    /// Returns the statements of a line: those that begin there, or else the innermost one.
    pub(crate) fn statements_at(&self, line: u32) -> Vec<usize> {
        let covering = self
            .statements
            .iter()
            .filter(|statement| (statement.line..=statement.end).contains(&line));
        let first_line = covering.map(|statement| statement.line).max();
        let indexes = 0..self.statements.len();
        indexes.filter(|index| Some(self.statements[*index].line) == first_line).collect()
    }

    /// Returns a statement on one line, without the comments at the ends of its lines.
    pub(crate) fn code(&self, statement: &Statement) -> String {
        let count = (statement.end - statement.line) as usize + 1;
        let lines = self.text.lines().skip(statement.line.saturating_sub(1) as usize).take(count);
        let marker = if self.path.ends_with(".py") { " # " } else { " // " };

        let mut code = String::new();
        for line in lines {
            let is_outside_string =
                |code: &&str| code.matches(['"', '\'', '`']).count().is_multiple_of(2);
            let line = line.split(marker).next().filter(is_outside_string).unwrap_or(line).trim();
            if line.starts_with([')', ']', '}']) {
                code.truncate(code.trim_end_matches(',').len());
            } else if !code.is_empty() && !code.ends_with(['(', '[', '{']) {
                code.push(' ');
            }
            code.push_str(line);
        }
        code
    }
}

impl Statement {
    /// Returns the expressions of its flows, and the arguments of its calls.
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        let arguments = self.sites.iter().flat_map(Site::expressions);
        self.flows.iter().map(|flow| &flow.from).chain(arguments)
    }

    /// Returns the number of different values that it waits for.
    pub(crate) fn count_receives(&self) -> usize {
        let mut found = Vec::new();
        self.expressions().for_each(|expression| expression.collect_receives(&mut found));
        found.len()
    }
}

impl Site {
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.arguments.iter().chain(self.keywords.values())
    }
}

impl Function {
    /// Returns the name without a class or a receiver.
    pub(crate) fn short_name(&self) -> &str {
        self.name.rsplit('.').next().unwrap_or_default()
    }
}

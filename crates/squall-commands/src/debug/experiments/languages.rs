//! Language-specific syntax rules for finding and rewriting sites.

use std::path::Path;

use squall_runtimes::{go, node, python};
use tree_sitter::Node;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    Python,
    /// Its grammar also serves for JavaScript.
    TypeScript,
    Go,
}

/// How a statement can take part in an experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A call or an assignment, which can be skipped or moved.
    Effect,
    /// It introduces the names before its `=`. Other statements can move past it.
    Declaration,
    /// A condition or a loop. Other statements can move past it.
    Compound,
    None,
}

/// The code in these runs more than once.
const REPEATED_KINDS: [&str; 13] = [
    "function_definition",
    "lambda",
    "function_declaration",
    "function_expression",
    "generator_function_declaration",
    "arrow_function",
    "method_definition",
    "method_declaration",
    "func_literal",
    "for_statement",
    "for_in_statement",
    "while_statement",
    "do_statement",
];
const BLOCK_KINDS: [&str; 4] = ["block", "statement_block", "statement_list", "switch_case"];
const COMPOUND_KINDS: [&str; 4] =
    ["if_statement", "for_statement", "for_in_statement", "while_statement"];
const DECLARATION_KINDS: [&str; 4] =
    ["lexical_declaration", "variable_declaration", "short_var_declaration", "var_declaration"];
const EFFECT_KINDS: [&str; 17] = [
    "call",
    "await",
    "assignment",
    "augmented_assignment",
    "delete_statement",
    "call_expression",
    "await_expression",
    "assignment_expression",
    "augmented_assignment_expression",
    "update_expression",
    "unary_expression",
    "assignment_statement",
    "inc_statement",
    "dec_statement",
    "send_statement",
    "go_statement",
    "defer_statement",
];
/// Changing a call of these functions has no effect, or only breaks the program.
const IGNORED_CALLEES: [&str; 17] = [
    "print",
    "println",
    "printf",
    "fprintf",
    "fprintln",
    "log",
    "debug",
    "flush",
    "panic",
    "super",
    "lock",
    "unlock",
    "rlock",
    "runlock",
    "acquire",
    "release",
    "sometimes",
];
const COMPARISONS: [&str; 10] =
    ["<", "<=", ">", ">=", "==", "!=", "===", "!==", "in", "instanceof"];

impl Language {
    pub(super) fn of(path: &Path, text: &str) -> Option<Self> {
        let first_line = text.lines().next().filter(|line| line.starts_with("#!")).unwrap_or("");
        match path.extension().and_then(|it| it.to_str()) {
            Some("py") => Some(Self::Python),
            Some("js" | "cjs" | "mjs" | "ts" | "cts" | "mts") => Some(Self::TypeScript),
            Some("go") => Some(Self::Go),
            _ if first_line.contains("python") => Some(Self::Python),
            _ => first_line.contains("node").then_some(Self::TypeScript),
        }
    }

    pub(super) fn grammar(self) -> tree_sitter::Language {
        match self {
            Self::Python => tree_sitter_python::LANGUAGE.into(),
            Self::TypeScript => tree_sitter_typescript::LANGUAGE_TYPESCRIPT.into(),
            Self::Go => tree_sitter_go::LANGUAGE.into(),
        }
    }

    /// Returns the name of one of the functions in `runtimes/experiments.md`, given in Pascal case.
    pub(super) fn helper(self, name: &str) -> String {
        match self {
            Self::Python => format!("_squall_{}", name.to_lowercase()),
            Self::TypeScript => format!("$squall{name}"),
            Self::Go => format!("squall{name}"),
        }
    }

    pub(super) const fn boolean(self, value: bool) -> &'static str {
        match (self, value) {
            (Self::Python, true) => "True",
            (Self::Python, false) => "False",
            (_, true) => "true",
            (_, false) => "false",
        }
    }

    /// Gives a boolean call the type of a comparison, which in Go fits every named boolean type.
    pub(super) fn as_comparison(self, call: String) -> String {
        if self == Self::Go { format!("({call} == true)") } else { call }
    }

    pub(super) fn declare(self, name: &str, value: &str) -> String {
        match self {
            Self::Python => format!("{name} = {value}"),
            Self::TypeScript => format!("const {name} = {value};"),
            Self::Go => format!("{name} := {value}"),
        }
    }

    /// Returns a statement that runs `statement` only if all conditions have this outcome.
    pub(super) fn guard(self, conditions: &[String], outcome: bool, statement: &str) -> String {
        let (and, not) = if self == Self::Python { (" and ", "not ") } else { (" && ", "!") };
        let condition = format!("{}{}", if outcome { "" } else { not }, conditions.join(and));
        match self {
            Self::Python => format!("if {condition}: {statement}"),
            Self::TypeScript | Self::Go => format!("if ({condition}) {{\n{statement}\n}}"),
        }
    }

    /// Adds the functions that sites call. `root` is the tree of the original text, which begins
    /// as `text` does.
    pub(super) fn add_helpers(self, root: Node<'_>, text: &mut String) {
        let mut cursor = root.walk();
        let mut statements = root.named_children(&mut cursor);
        match self {
            Self::Python => {
                let is_header = |it: &Node<'_>| {
                    ["comment", "string", "future_import_statement"]
                        .contains(&unwrap_statement(*it).kind())
                };
                if let Some(first) = statements.find(|it| !is_header(it)) {
                    text.insert_str(first.start_byte(), python::EXPERIMENT_SITES);
                }
            }
            Self::TypeScript => text.extend(["\n;\n", node::EXPERIMENT_SITES]),
            Self::Go => {
                const IMPORT: &str = r#"import _ "unsafe""#;
                if let Some(clause) = statements.find(|it| it.kind() == "package_clause") {
                    text.insert_str(clause.end_byte(), &format!("; {IMPORT}"));
                    text.extend(go::EXPERIMENT_SITES.split_once(IMPORT).map(|(_, rest)| rest));
                }
            }
        }
    }

    pub(super) fn role(self, statement: Node<'_>, source: &str) -> Role {
        let inner = unwrap_statement(statement);
        let kind = inner.kind();
        if self == Self::Python && !has_own_lines(statement, source) {
            Role::None
        } else if DECLARATION_KINDS.contains(&kind) || is_first_assignment(inner, source) {
            Role::Declaration
        } else if COMPOUND_KINDS.contains(&kind) {
            // Nothing may follow a statement that ends a Go function.
            let can_end =
                kind != "if_statement" || inner.child_by_field_name("alternative").is_some();
            let is_last = || statement.next_named_sibling().is_none_or(|it| it.is_extra());
            if self == Self::Go && can_end && is_last() { Role::None } else { Role::Compound }
        } else if EFFECT_KINDS.contains(&kind) && !is_ignored_call(inner, source) {
            Role::Effect
        } else {
            Role::None
        }
    }
}

pub(super) fn text_of<'a>(node: Node<'_>, source: &'a str) -> &'a str {
    &source[node.byte_range()]
}

/// Returns the children that are neither punctuation nor comments.
pub(super) fn operands(node: Node<'_>) -> Vec<Node<'_>> {
    node.named_children(&mut node.walk()).filter(|it| !it.is_extra()).collect()
}

pub(super) fn is_repeated(node: Node<'_>) -> bool {
    REPEATED_KINDS.contains(&node.kind())
}

pub(super) fn is_block(node: Node<'_>) -> bool {
    BLOCK_KINDS.contains(&node.kind())
}

/// Returns the condition of a statement or of a conditional expression.
pub(super) fn condition_of(node: Node<'_>) -> Option<Node<'_>> {
    let condition = match node.kind() {
        "if_statement" | "elif_clause" | "while_statement" | "do_statement"
        | "ternary_expression" => node.child_by_field_name("condition"),
        "conditional_expression" => operands(node).get(1).copied(),
        "if_clause" => operands(node).first().copied(),
        _ => None,
    };
    let is_constant =
        |it: &Node<'_>| it.kind() == "true" || it.to_sexp() == "(parenthesized_expression (true))";
    condition.filter(|it| !is_constant(it))
}

/// Returns whether an expression only combines the truth of its operands.
pub(super) fn is_connective(node: Node<'_>) -> bool {
    ["parenthesized_expression", "not_operator", "boolean_operator"].contains(&node.kind())
        || ["!", "&&", "||"].contains(&operator_of(node))
}

/// Returns whether the syntax shows that an expression's value is a boolean.
pub(super) fn is_boolean(node: Node<'_>) -> bool {
    let operator = operator_of(node);
    ["comparison_operator", "not_operator"].contains(&node.kind())
        || operator == "!"
        || node.kind() == "binary_expression" && COMPARISONS.contains(&operator)
        || is_connective(node) && operands(node).into_iter().all(is_boolean)
}

pub(super) fn operator_of(node: Node<'_>) -> &str {
    let operator = node.child_by_field_name("operator");
    operator.or_else(|| node.child_by_field_name("operators")).map_or("", |it| it.kind())
}

/// Returns the identifiers in a text.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && it != '_').filter(|it| !it.is_empty())
}

fn unwrap_statement(node: Node<'_>) -> Node<'_> {
    if node.kind() == "expression_statement" { node.named_child(0).unwrap_or(node) } else { node }
}

fn has_own_lines(statement: Node<'_>, source: &str) -> bool {
    let before = source[..statement.start_byte()].rsplit('\n').next().unwrap_or("");
    let after = source[statement.end_byte()..].trim_start_matches([' ', '\t']);
    before.trim().is_empty() && !after.starts_with(';')
}

fn is_ignored_call(node: Node<'_>, source: &str) -> bool {
    let call = if node.kind() == "defer_statement" { node.named_child(0) } else { Some(node) };
    let callee = call.and_then(|it| it.child_by_field_name("function"));
    let name = callee.and_then(|it| words(text_of(it, source)).last()).unwrap_or("");
    IGNORED_CALLEES.contains(&&*name.to_lowercase())
}

/// Returns whether a Python assignment is the first to mention a variable in its function.
fn is_first_assignment(node: Node<'_>, source: &str) -> bool {
    let Some(target) = node.child_by_field_name("left").filter(|_| node.kind() == "assignment")
    else {
        return false;
    };
    let ancestors = std::iter::successors(Some(node), Node::parent);
    let start = ancestors.filter(|it| it.kind() == "function_definition").map(|it| it.start_byte());
    let earlier = &source[start.max().unwrap_or(0)..node.start_byte()];

    let targets = if target.kind().ends_with("pattern") || target.kind() == "pattern_list" {
        operands(target)
    } else {
        vec![target]
    };
    let mut names = targets.into_iter().filter(|it| it.kind() == "identifier");
    names.any(|name| words(earlier).all(|word| word != text_of(name, source)))
}

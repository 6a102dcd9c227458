//! Rewrites a source file so that each replay can change one of its sites.

use squall_history::shorten;
use tree_sitter::{Node, Parser};

use super::languages::{
    Language, Role, condition_of, is_block, is_boolean, is_connective, is_repeated, operands,
    operator_of, text_of, words,
};

/// The order is that of the argument of `compare`. Neighbors differ in their last bit.
const ORDERINGS: [&str; 4] = ["<", "<=", ">", ">="];
/// More deeply nested code has no sites, which bounds the recursion.
const DEPTH_MAX: usize = 100;
/// A longer expression is abbreviated in a description.
const EXPRESSION_CHARS_MAX: usize = 120;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Site {
    /// The path in the recording.
    pub(super) file: String,
    pub(super) line: u32,
    pub(super) change: Change,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Inverts this condition.
    Invert(String),
    Skip,
    /// Uses a neighboring operator.
    Compare {
        old: String,
        new: String,
    },
    /// Takes the other argument of this function.
    OtherOperand(String),
    /// Runs the next statement first.
    Swap {
        next_line: u32,
        next: String,
    },
}

#[derive(Clone, Copy, Default)]
struct Context {
    depth: usize,
    /// Whether the code is in a function or a loop.
    is_repeated: bool,
    is_condition: bool,
    /// Whether the code is an operand of a condition that is a site itself.
    is_in_condition: bool,
}

struct Rewriter<'a> {
    language: Language,
    file: &'a str,
    source: &'a str,
    sites: &'a mut Vec<Site>,
}

/// A statement, with the guards and copies that are inserted around it.
struct Statement<'t> {
    node: Node<'t>,
    role: Role,
    before: Vec<String>,
    conditions: Vec<String>,
    after: Vec<String>,
}

/// Returns the new text, and appends its sites. Site `n` is `sites[n - 1]`. Returns `None` if the
/// grammar does not accept the file.
pub(super) fn rewrite(
    language: Language,
    (file, source): (&str, &str),
    needs_helpers: bool,
    sites: &mut Vec<Site>,
) -> Option<String> {
    let mut parser = Parser::new();
    parser.set_language(&language.grammar()).ok()?;
    let tree = parser.parse(source, None).filter(|tree| !tree.root_node().has_error())?;
    let root = tree.root_node();

    let body = Rewriter { language, file, source, sites }.render(root, Context::default());
    let mut text = [&source[..root.start_byte()], &body, &source[root.end_byte()..]].concat();
    if needs_helpers {
        language.add_helpers(root, &mut text);
    }
    Some(text)
}

impl<'a> Rewriter<'a> {
    fn render(&mut self, node: Node<'_>, context: Context) -> String {
        if context.depth == DEPTH_MAX || node.kind() == "const_declaration" {
            return self.text(node).to_owned();
        }

        let is_site = context.is_repeated
            && !context.is_in_condition
            && (context.is_condition || is_boolean(node));
        let inner = Context {
            depth: context.depth + 1,
            is_repeated: context.is_repeated || is_repeated(node),
            is_condition: false,
            is_in_condition: (is_site || context.is_in_condition) && is_connective(node),
        };
        let text = match context.is_repeated {
            true if is_block(node) => self.render_block(node, inner),
            true => (self.render_comparison(node, inner))
                .or_else(|| self.render_extremum(node, inner))
                .unwrap_or_else(|| self.render_children(node, inner)),
            false => self.render_children(node, inner),
        };
        if !is_site {
            return text;
        }

        let has_parentheses = node.kind() == "parenthesized_expression";
        let bare = operands(node).first().copied().filter(|_| has_parentheses).unwrap_or(node);
        let site = self.add_site(node, Change::Invert(self.excerpt(bare)));
        let conversion = if self.language == Language::Go { "bool" } else { "" };
        let call = self.call(node, "Decide", &format!("{site}, {conversion}({text})"));
        let call = self.language.as_comparison(call);
        if has_parentheses { format!("({call})") } else { call }
    }

    fn render_children(&mut self, node: Node<'_>, context: Context) -> String {
        let condition = condition_of(node);
        let parts = operands(node).into_iter().map(|child| {
            let is_condition = Some(child) == condition;
            (child, self.render(child, Context { is_condition, ..context }))
        });
        let parts: Vec<_> = parts.collect();
        self.join(node, parts)
    }

    fn render_comparison(&mut self, node: Node<'_>, context: Context) -> Option<String> {
        let operator = ORDERINGS.iter().position(|it| *it == operator_of(node))?;
        let [left, right] = operands(node).try_into().ok()?;

        let [a, b] = [left, right].map(|operand| self.excerpt(operand));
        let [old, new] = [operator, operator ^ 1].map(|it| format!("{a} {} {b}", ORDERINGS[it]));
        let site = self.add_site(node, Change::Compare { old, new });
        let [a, b] = [left, right].map(|operand| self.render(operand, context));
        let call = self.call(node, "Compare", &format!("{site}, {operator}, ({a}), ({b})"));
        Some(self.language.as_comparison(call))
    }

    fn render_extremum(&mut self, node: Node<'_>, context: Context) -> Option<String> {
        let old = self.text(node.child_by_field_name("function")?);
        let prefix = if self.language == Language::TypeScript { "Math." } else { "" };
        let is_max =
            ["min", "max"].iter().position(|it| old.strip_prefix(prefix) == Some(it))? == 1;

        let list = node.child_by_field_name("arguments")?;
        let arguments: [_; 2] = operands(list).try_into().ok()?;
        let is_special = |it: &Node<'_>| {
            ["keyword", "splat", "spread", "variadic"].iter().any(|word| it.kind().contains(word))
        };
        if list.kind() == "generator_expression" || arguments.iter().any(is_special) {
            return None;
        }

        let site = self.add_site(node, Change::OtherOperand(old.to_owned()));
        let [a, b] = arguments.map(|argument| self.render(argument, context));
        let is_max = self.language.boolean(is_max);
        let call = self.call(node, "Pick", &format!("{site}, {is_max}, ({a}), ({b})"));

        // Python's shim may switch threads after a built-in function, so that call must stay.
        Some(if self.language == Language::Python { format!("{old}(*{call})") } else { call })
    }

    fn render_block(&mut self, block: Node<'_>, context: Context) -> String {
        let (language, source) = (self.language, self.source);
        let value = block.child_by_field_name("value");
        let statements = operands(block).into_iter().map(|node| Statement {
            node,
            role: if Some(node) == value { Role::None } else { language.role(node, source) },
            before: Vec::new(),
            conditions: Vec::new(),
            after: Vec::new(),
        });
        let mut statements: Vec<_> = statements.collect();
        for index in 1..statements.len() {
            if let [first, second] = &mut statements[index - 1..=index] {
                self.add_swap(first, second);
            }
        }

        let parts = statements.into_iter().map(|it| (it.node, self.render_statement(it, context)));
        let parts: Vec<_> = parts.collect();
        self.join(block, parts)
    }

    fn render_statement(&mut self, statement: Statement<'_>, context: Context) -> String {
        let Statement { node, role, before, mut conditions, after } = statement;
        let mut text = self.render(node, context);
        if role == Role::Effect {
            let site = self.add_site(node, Change::Skip);
            conditions.push(self.decide(site));
            text = self.language.guard(&conditions, true, &text);
        }

        let line = self.source[..node.start_byte()].rsplit('\n').next().unwrap_or("");
        let indentation = &line[..line.len() - line.trim_start().len()];
        [before, vec![text], after].concat().join(&format!("\n{indentation}"))
    }

    /// Lets the simpler one of two statements move to the far side of the other.
    fn add_swap(&mut self, first: &mut Statement<'_>, second: &mut Statement<'_>) {
        let moves_first = first.role == Role::Effect;
        let (moved, fixed) = if moves_first { (&*first, &*second) } else { (&*second, &*first) };
        let (moved_text, fixed_text) = (self.text(moved.node), self.text(fixed.node));
        let mentions = |text: &str| words(text).any(|word| words(moved_text).any(|it| it == word));

        let declared = fixed_text.split('=').next().unwrap_or("");
        let is_valid = fixed.role != Role::Declaration || !mentions(declared);
        let can_matter =
            moved_text.contains('(') || fixed_text.contains('(') || mentions(fixed_text);
        if moved.role != Role::Effect || fixed.role == Role::None || !is_valid || !can_matter {
            return;
        }

        let (next_line, next) = (line_of(second.node), self.excerpt(second.node));
        let site = self.add_site(first.node, Change::Swap { next_line, next });
        let is_usual = self.language.helper(&format!("Order{site}"));
        let copy = self.language.guard(std::slice::from_ref(&is_usual), false, moved_text);
        first.before.push(self.language.declare(&is_usual, &self.decide(site)));
        if moves_first {
            first.conditions.push(is_usual);
            second.after.push(copy);
        } else {
            first.before.push(copy);
            second.conditions.push(is_usual);
        }
    }

    /// Returns the text of a node, with new texts for some of its children.
    fn join(&self, node: Node<'_>, parts: Vec<(Node<'_>, String)>) -> String {
        let (mut text, mut position) = (String::new(), node.start_byte());
        for (child, part) in parts {
            text.extend([&self.source[position..child.start_byte()], &part]);
            position = child.end_byte();
        }
        text + &self.source[position..node.end_byte()]
    }

    /// Returns the call of a helper that replaces a node.
    fn call(&self, node: Node<'_>, helper: &str, arguments: &str) -> String {
        // As in `return!done`.
        let follows_word = self.source[..node.start_byte()].ends_with(char::is_alphanumeric);
        let space = if follows_word { " " } else { "" };
        format!("{space}{}({arguments})", self.language.helper(helper))
    }

    fn decide(&self, site: usize) -> String {
        format!("{}({site}, {})", self.language.helper("Decide"), self.language.boolean(true))
    }

    fn add_site(&mut self, node: Node<'_>, change: Change) -> usize {
        self.sites.push(Site { file: self.file.to_owned(), line: line_of(node), change });
        self.sites.len()
    }

    fn text(&self, node: Node<'_>) -> &'a str {
        text_of(node, self.source)
    }

    fn excerpt(&self, node: Node<'_>) -> String {
        shorten(Vec::from_iter(self.text(node).split_whitespace()).join(" "), EXPRESSION_CHARS_MAX)
    }
}

fn line_of(node: Node<'_>) -> u32 {
    u32::try_from(node.start_position().row + 1).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the sites, after checking that the grammar accepts the new text.
    fn list(language: Language, source: &str) -> Vec<String> {
        let mut sites = Vec::new();
        let text = rewrite(language, ("file", source), true, &mut sites).unwrap();
        assert!(rewrite(language, ("file", &text), false, &mut Vec::new()).is_some(), "{text}");

        sites.sort_by_key(|site| site.line);
        let describe = |Site { line, change, .. }| match change {
            Change::Invert(condition) => format!("{line}: invert {condition}"),
            Change::Skip => format!("{line}: skip"),
            Change::Compare { new: text, .. } | Change::OtherOperand(text) => {
                format!("{line}: {text}")
            }
            Change::Swap { next_line, .. } => format!("{line}: swap with {next_line}"),
        };
        sites.into_iter().map(describe).collect()
    }

    #[test]
    fn the_same_function_has_the_same_sites_in_each_language() {
        let python = "start()
def vote(term):
    old = state.term
    if term > old and ok:
        state.term = max(term, 1)
        save()
    print(old)";
        let typescript = "start()
function vote(term: number) {
  const old = state.term
  if (term > old && ok) {
    state.term = Math.max(term, 1)
    save()
  }
  console.log(old)
}";
        let go = "package main
func vote(term int) {
    old := state.term
    if term > old && ok {
        state.term = max(term, 1)
        save()
    }
    log.Println(old)
}
";

        for (language, source, and, max) in [
            (Language::Python, python, "and", "max"),
            (Language::TypeScript, typescript, "&&", "Math.max"),
            (Language::Go, go, "&&", "max"),
        ] {
            let (invert, pick) = (format!("4: invert term > old {and} ok"), format!("5: {max}"));
            let expected =
                ["4: term >= old", &invert, "5: swap with 6", &pick, "5: skip", "6: skip"];
            assert_eq!(list(language, source), expected, "{language:?}");
        }
    }

    #[test]
    fn a_statement_does_not_move_past_the_declaration_of_its_variable() {
        let source = "package main\nfunc f() {\n\tentry := next()\n\tsave(entry)\n}\n";
        assert_eq!(list(Language::Go, source), ["4: skip"]);
    }

    #[test]
    fn python_statements_that_share_a_line_stay_as_they_are() {
        let source = "def f():\n    a(); b()\n    while True: c()\n";
        assert_eq!(list(Language::Python, source), [""; 0]);
    }
}

"""Writes out a program of benches/bugs with one bug and no switches (see README.md).

A switch is a test of the program's argument. Each becomes a constant, which is then folded away.
The programs are formatted, so indentation gives their structure in all three languages, and the
lines without a switch keep their text. A switch in an unsupported position is an error.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

# The code and the comments that declare, read, validate or describe the argument.
SCAFFOLDING = re.compile(
    r"""
      ^(//)?\n.*\ is\ correct\ without\ an\ argument.*\n(//.*\n)*
    | ^(const\ )?(BUGS|VARIANTS)\ =\ [(\[][^)\]]*[)\]];?\n
    | ^(const\ )?(BUG|bug|variant)\ =\ .*\n
    | ^\ *if\ BUG\ is\ not\ None.*\n.*\n
    | ^if\ \((bug|variant)\ !==\ undefined.*\n(\ .*\n)*}\n
    | ^//\ bugs\ records.*\nvar\ bugs.*\n(\t.*\n)*}\n
    | ^\tif\ len\(os\.Args\).*\n(\t\t.*\n)*\t}\n
    """,
    re.MULTILINE | re.VERBOSE,
)
# An import that the scaffolding needs, and the pattern of any other use.
IMPORTS = {"import sys\n": r"\bsys\.", '\t"os"\n': r"\bos\.", ", log": r"\blog\("}

SWITCH = re.compile(r'(?:BUG|bug|variant) ([=!])==? "([\w-]+)"|(!?)bugs\["([\w-]+)"\]')
# No program contains these characters, so its own booleans are never folded.
TRUE = "⊤"
FALSE = "⊥"
LEFTOVER = re.compile(rf"[{TRUE}{FALSE}]|\b(bugs?|variants?|argv|os\.Args)\b", re.IGNORECASE)

# An operand binds more tightly than `and`. Its brackets nest at most twice.
BRACKETS = r"[(\[](?:[^()\[\]]|[(\[][^()\[\]]*[)\]])*[)\]]"
TERM = rf"""(?:not |!)?(?:[\w."']|{BRACKETS})+"""
OPERAND = rf"{TERM}(?: (?:[=!]==?|[<>]=?|[-+]|in|not in) {TERM})*"
AND = " (?:and|&&) "
OR = r" (?:or|\|\|) "
CONJUNCTION = rf"{OPERAND}(?:{AND}{OPERAND})*"
# Patterns and their replacements, in the order of the operators' precedence.
FOLDS = (
    (rf"not {FALSE}", TRUE),
    (rf"(?<=&& )\(({OPERAND}){OR}{FALSE}\)", r"\1"),
    (rf"(?<=&& )\(({TRUE}|{FALSE})\)", r"\1"),
    (rf"{OPERAND}{AND}{FALSE}|{FALSE}{AND}{OPERAND}", FALSE),
    (rf"{AND}{TRUE}|{TRUE}{AND}", ""),
    (rf"{CONJUNCTION}{OR}{TRUE}|{TRUE}{OR}{CONJUNCTION}", TRUE),
    (rf"{OR}{FALSE}|{FALSE}{OR}", ""),
    (rf"({OPERAND}) if {TRUE} else {OPERAND}", r"\1"),
    (rf"{OPERAND} if {FALSE} else ({OPERAND})", r"\1"),
    (rf"{TRUE} \? ({OPERAND}) : {OPERAND}", r"\1"),
    (rf"{FALSE} \? {OPERAND} : ({OPERAND})", r"\1"),
    # A literal in a Python format string.
    (r"\{'(\w+)'\}", r"\1"),
)

CONSTANT_IF = re.compile(
    rf"(?P<keyword>if|elif) \(?(?P<value>[{TRUE}{FALSE}])\)?(?::| \{{| (?P<statement>.*;))"
)
CONSTANT_VARIABLE = re.compile(rf"(\w+) = ([{TRUE}{FALSE}])")
FALSE_KEYWORD_ARGUMENT = re.compile(rf", (\w+)={FALSE}")


class UnsupportedSwitch(Exception):
    """The program uses its argument in a way that cannot be folded."""


@dataclass(frozen=True)
class Unswitched:
    text: str
    # The statements that the bug's switches selected or were part of, and omissions' neighbors.
    faulty_lines: list[int]


@dataclass
class Line:
    indent: str
    code: str
    is_faulty: bool = False

    @property
    def is_comment(self) -> bool:
        return self.code.startswith(("#", "//"))

    @property
    def begins_statement(self) -> bool:
        continues = self.code.startswith((")", "]", "}", "else:", "elif "))
        return bool(self.code) and not self.is_comment and not continues


def unswitch(source: str, bug: str | None) -> Unswitched:
    """Returns the program with this bug, or the correct program if `bug` is None."""
    lines = split_lines(remove_scaffolding(source))
    lines = substitute_switches(lines, bug)
    propagate_constants(lines)

    # Resolving the last branch first keeps the earlier indexes valid.
    for index in reversed(range(len(lines))):
        if header := CONSTANT_IF.fullmatch(lines[index].code):
            resolve_branch(lines, index, header)

    text = "".join(f"{line.indent}{line.code}\n" for line in lines).replace(f"={TRUE}", "=True")
    if leftover := next(filter(LEFTOVER.search, text.splitlines()), None):
        raise UnsupportedSwitch(f"cannot remove the switch from: {leftover.strip()}")

    faulty_lines = [number for number, line in enumerate(lines, 1) if line.is_faulty]
    if bug and not faulty_lines:
        raise UnsupportedSwitch(f"no switch selects {bug}")
    return Unswitched(text, faulty_lines)


def remove_scaffolding(source: str) -> str:
    # A removed paragraph takes its blank line with it.
    text = SCAFFOLDING.sub("\0", source)
    text = re.sub(r"(?<=\n\n)\0+\n", "", text).replace("\0", "")

    for name, use in IMPORTS.items():
        if not re.search(use, text):
            text = re.sub(rf"(?m)^{name}|{name}(?= }} = require)", "", text)
    return text


def split_lines(text: str) -> list[Line]:
    """Returns the lines. A switch on a continuation line is joined to the line before it."""
    lines: list[Line] = []
    for line in text.splitlines():
        code = line.lstrip()
        if SWITCH.search(code) and lines[-1].code.endswith((" =", " &&", " ||")):
            lines[-1].code += f" {code}"
        else:
            lines.append(Line(line.removesuffix(code), code))
    return lines


def substitute_switches(lines: list[Line], bug: str | None) -> list[Line]:
    """Folds each switch within its line, and marks the lines that differ because of the bug."""
    result: list[Line] = []
    for index, line in enumerate(lines):
        correct = evaluate(line.code, None)
        line.code = evaluate(line.code, bug)

        if line.code != correct:
            line.is_faulty = True

            # A comment on the correct statement would be false, and would reveal the bug.
            while result[-1].is_comment:
                result.pop()

            # The switch also selects a body that the correct program lacks.
            header = CONSTANT_IF.fullmatch(correct)
            if header and header["value"] == FALSE:
                mark(lines[index + 1 : block_end(lines, index)])
        result.append(line)
    return result


def evaluate(code: str, bug: str | None) -> str:
    def constant(switch: re.Match[str]) -> str:
        is_negated = "!" in (switch[1], switch[3])
        is_selected = (switch[2] or switch[4]) == bug
        return TRUE if is_selected != is_negated else FALSE

    return fold(SWITCH.sub(constant, code)) if SWITCH.search(code) else code


def fold(code: str) -> str:
    for pattern, replacement in FOLDS:
        folded, count = re.subn(pattern, replacement, code, count=1)
        if count:
            return fold(folded)
    return code


def propagate_constants(lines: list[Line]) -> None:
    """Removes the variables and parameters that have become constant, since they are switches."""

    def inline(name: str, value: str, users: list[Line]) -> None:
        for user in users:
            code, count = re.subn(rf"\b{name}\b", value, user.code)
            if count:
                user.code = fold(code)

    for index in reversed(range(len(lines))):
        line = lines[index]

        # The next statement must be the variable's only use.
        if variable := CONSTANT_VARIABLE.fullmatch(line.code):
            inline(variable[1], variable[2], [lines[index + 1]])
            lines[index + 1].is_faulty |= line.is_faulty
            del lines[index]

        # No other call may pass the argument.
        elif argument := FALSE_KEYWORD_ARGUMENT.search(line.code):
            line.code = line.code.replace(argument[0], "")
            parameter = f", {argument[1]}: bool = False"
            start = next(start for start, header in enumerate(lines) if parameter in header.code)
            lines[start].code = lines[start].code.replace(parameter, "")
            inline(argument[1], FALSE, lines[start + 1 : block_end(lines, start)])


def resolve_branch(lines: list[Line], start: int, header: re.Match[str]) -> None:
    """Replaces an `if` or `elif` whose condition is constant with the branch that runs."""
    line = lines[start]

    # Find both branches, and the end of the whole statement.
    end = block_end(lines, start)
    first = lines[start + 1 : end]
    second = []
    if header["statement"]:
        first = [Line(line.indent, header["statement"])]
    elif lines[end].indent == line.indent and lines[end].code in ("else:", "} else {"):
        second = lines[end + 1 : block_end(lines, end)]
        end += 1 + len(second)
    if line.code.endswith("{"):
        end += 1
    if lines[end].indent == line.indent and lines[end].code.startswith(("elif ", "else")):
        raise UnsupportedSwitch(f"cannot remove the switch before: {lines[end].code}")

    kept = first if header["value"] == TRUE else second
    if line.is_faulty:
        mark(kept or neighbors(lines, start, end))

    if kept and header["keyword"] == "elif":
        kept = [Line(line.indent, "else:"), *kept]
    elif kept:
        kept = dedent(kept, line.indent)

        # The rest of the enclosing block is unreachable after an unconditional return.
        if kept[-1].indent == line.indent and re.match(r"return\b", kept[-1].code):
            while lines[end].code and lines[end].indent.startswith(line.indent):
                end += 1
    lines[start:end] = kept


def block_end(lines: list[Line], header: int) -> int:
    """Returns the index after the last line that is nested in the header."""
    end = header + 1
    for index in range(header + 1, len(lines)):
        if len(lines[index].indent) > len(lines[header].indent):
            end = index + 1
        elif lines[index].code:
            break
    return end


def neighbors(lines: list[Line], start: int, end: int) -> list[Line]:
    """Returns the statements before and after `lines[start:end]` in the same block, if any."""
    depth = len(lines[start].indent)
    found = []
    for side in (lines[:start][::-1], lines[end:]):
        outer = (line for line in side if line.code and len(line.indent) <= depth)
        nearest = next(line for line in outer if line.begins_statement or len(line.indent) < depth)
        if len(nearest.indent) == depth:
            found.append(nearest)
    return found


def dedent(body: list[Line], indent: str) -> list[Line]:
    excess = len(body[0].indent) - len(indent)
    return [replace(line, indent=line.indent[excess:]) for line in body]


def mark(lines: list[Line]) -> None:
    for line in lines:
        line.is_faulty |= line.begins_statement

//! The stack dumps of Python's `faulthandler`, of Go and of the JVM.

use super::{Location, ThreadStack};

/// Returns the stacks in a text, which may contain other output too.
#[must_use]
pub fn parse_stack_dump(text: &str) -> Vec<ThreadStack> {
    let mut threads: Vec<ThreadStack> = Vec::new();
    let mut is_in_stack = false;
    let mut previous = "";
    for line in text.lines() {
        if let Some(thread) = parse_header(line) {
            threads.push(thread);
            is_in_stack = true;
        } else if line.is_empty() || line.starts_with("created by ") {
            is_in_stack = false;
        } else if let Some(thread) = threads.last_mut().filter(|_| is_in_stack) {
            let frame = python_frame(line).or_else(|| java_frame(line));
            thread.frames.extend(frame.or_else(|| go_frame(previous, line)));
        }
        previous = line;
    }
    threads
}

fn parse_header(line: &str) -> Option<ThreadStack> {
    let (number, is_current) = if let Some(rest) = line.strip_prefix("goroutine ") {
        // Go cannot dump the goroutines that run on other threads.
        (rest, rest.contains("[running"))
    } else if line.ends_with("(most recent call first):") {
        (&line[line.find("0x")?..], line.starts_with("Current"))
    } else {
        (line.strip_prefix('"')?.rsplit_once(" nid=")?.1, false)
    };

    let number = number.split(' ').next()?;
    let id = match number.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok()?,
        None => number.parse().ok()?,
    };
    Some(ThreadStack { id, is_current, ..ThreadStack::default() })
}

fn location(file: &str, line: &str, function: &str) -> Option<Location> {
    Some(Location {
        file: file.to_owned(),
        line: line.parse().ok()?,
        function: function.to_owned(),
    })
}

/// Parses `  File "/app/stock.py", line 12 in take`.
fn python_frame(line: &str) -> Option<Location> {
    let (file, rest) = line.strip_prefix("  File \"")?.rsplit_once("\", line ")?;
    let (number, function) = rest.split_once(" in ")?;
    location(&unescape(file), number, &unescape(function))
}

/// `faulthandler` escapes every character outside ASCII.
fn unescape(text: &str) -> String {
    let decode = |part: &str| {
        let digits = 2 << "xuU".find(part.chars().next()?)?;
        let code = u32::from_str_radix(part.get(1..=digits)?, 16).ok()?;
        Some(format!("{}{}", char::from_u32(code)?, &part[digits + 1..]))
    };
    let mut parts = text.split('\\');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    plain.extend(parts.map(|part| decode(part).unwrap_or_else(|| format!("\\{part}"))));
    plain
}

/// Parses `\tat shop.Stock.take(Stock.java:12)`. The package stands for the directory.
fn java_frame(line: &str) -> Option<Location> {
    let (name, source) = line.strip_prefix("\tat ")?.strip_suffix(')')?.rsplit_once('(')?;
    let (file, number) = source.rsplit('/').next()?.rsplit_once(':')?;
    let class_start = name.rsplit_once('.')?.0.rfind('.').map_or(0, |dot| dot + 1);
    let (package, function) = name.split_at(class_start);
    location(&(package.replace('.', "/") + file), number, function)
}

/// Parses `example.com/stock.Take(0x1)`, followed by `\t/app/stock.go:12 +0x2f`.
fn go_frame(call: &str, line: &str) -> Option<Location> {
    let (file, rest) = line.strip_prefix('\t')?.rsplit_once(':')?;
    let function = call.rsplit_once('(')?.0.rsplit('/').next()?;
    location(file, rest.split(' ').next()?, function.split_once('.')?.1)
}

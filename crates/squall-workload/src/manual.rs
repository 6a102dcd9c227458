//! Manual requests, such as `write x 7`, which users type in `squall play`.

use std::borrow::Cow;

use serde_json::Value;

use crate::Request;

/// The first number that a workload adds to a grow-only set when manual requests are enabled.
/// Smaller numbers are reserved for the user.
pub const FIRST_WORKLOAD_VALUE: u64 = 1_000;

/// The requests that users can make by hand.
#[derive(Clone, Copy, Debug)]
pub struct ManualFunctions {
    /// Function names, each with its argument names. Arguments called `key` and `number` are
    /// validated. A last argument called `text`, `value`, `message` or `job` may contain
    /// spaces.
    pub functions: &'static [(&'static str, &'static [&'static str])],
    /// The values that a `number` argument accepts.
    pub numbers: NumberRange,
    /// Builds a request from a function name and one value per argument.
    pub request: fn(&'static str, &[Value]) -> Request,
}

/// The range of a `number` argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NumberRange {
    /// Any integer.
    Signed,
    /// Zero or greater.
    Unsigned,
    /// Zero or greater, and below [`FIRST_WORKLOAD_VALUE`].
    Reserved,
}

impl ManualFunctions {
    /// Declares manual requests whose numbers are unsigned.
    #[must_use]
    pub const fn new(
        functions: &'static [(&'static str, &'static [&'static str])],
        request: fn(&'static str, &[Value]) -> Request,
    ) -> Self {
        Self { functions, numbers: NumberRange::Unsigned, request }
    }

    /// Sets the range of `number` arguments.
    #[must_use]
    pub const fn with_numbers(self, numbers: NumberRange) -> Self {
        Self { numbers, ..self }
    }

    /// Builds a request from what the user typed.
    ///
    /// # Errors
    /// Fails with a message that describes the problem and the correct usage.
    pub fn parse(&self, workload: &str, f: &str, args: &[String]) -> Result<Request, String> {
        let known = self.functions;
        let Some((f, names)) = known.iter().find(|(name, _)| *name == f) else {
            let known: Vec<_> = known.iter().map(|(name, _)| *name).collect();
            return Err(format!(
                "{workload} has no request {f:?}; expected one of: {}",
                known.join(", ")
            ));
        };
        let how =
            || [&[*f], *names].concat().join(" ").to_uppercase().replacen(&f.to_uppercase(), f, 1);
        let args = &*join_trailing_args(names, args);
        if args.len() != names.len() {
            return Err(format!("usage: {}", how()));
        }
        for (name, arg) in names.iter().zip(args) {
            let is_number = arg
                .parse::<i64>()
                .is_ok_and(|number| number >= 0 || self.numbers == NumberRange::Signed);
            if *name == "number" && !is_number {
                return Err(format!("{arg:?} is not a valid number; usage: {}", how()));
            }
            if *name == "number"
                && self.numbers == NumberRange::Reserved
                && arg.parse().is_ok_and(|it: u64| it >= FIRST_WORKLOAD_VALUE)
            {
                return Err(format!(
                    "{arg} is reserved for the workload: use a number below {FIRST_WORKLOAD_VALUE}"
                ));
            }
            // The history stores a register's key inside a list, so it must not contain delimiters.
            let text = arg_to_string(&parse_arg(arg));
            if *name == "key" && text.contains([',', '[', ']', '{', '"']) {
                return Err(format!(
                    "{text:?} is not a valid key: simulated keys cannot contain , [ ] {{ or \""
                ));
            }
        }
        let values: Vec<Value> = args.iter().map(|arg| parse_arg(arg)).collect();
        Ok((self.request)(f, &values))
    }
}

/// Returns an argument as a string, whether it was typed as a word or as a number.
#[must_use]
pub fn arg_to_string(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Builds a request with this history value and these body fields.
#[must_use]
pub fn build_request(f: &'static str, value: &Value, fields: &[(&str, &Value)]) -> Request {
    let fields: Vec<_> = fields.iter().map(|(name, value)| format!("\"{name}\":{value}")).collect();
    Request { f, value: value.to_string(), fields: fields.join(",") }
}

/// Builds a request whose only argument, if it has one, is sent in the field `name`.
#[must_use]
pub fn single_arg_request(f: &'static str, name: &str, args: &[Value]) -> Request {
    args.first().map_or_else(
        || Request::without_fields(f),
        |value| build_request(f, value, &[(name, value)]),
    )
}

/// Returns one argument per name, joining extra words into the last one if it is free text.
fn join_trailing_args<'a>(names: &[&str], args: &'a [String]) -> Cow<'a, [String]> {
    let Some((last, before)) = names.split_last() else { return Cow::Borrowed(args) };
    let is_text = ["text", "value", "message", "job"].contains(last);
    if !is_text || args.len() <= names.len() {
        return Cow::Borrowed(args);
    }
    let (first, rest) = args.split_at(before.len());
    Cow::Owned([first, &[rest.join(" ")]].concat())
}

/// Parses an argument as JSON, or else treats it as a string. A number that would not round-trip,
/// such as 1.50 or one with too many digits, also becomes a string.
fn parse_arg(arg: &str) -> Value {
    let value = serde_json::from_str(arg).ok();
    let is_lossless = |value: &Value| !value.is_number() || format!("{value}") == arg;
    value.filter(is_lossless).unwrap_or_else(|| Value::from(arg))
}

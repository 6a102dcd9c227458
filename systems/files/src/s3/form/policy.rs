//! The policy of a POST form: the signed document that states what the form may contain.

use std::fmt::Display;
use std::ops::RangeInclusive;

use data_encoding::BASE64;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::Fields;
use crate::s3::error::Error;
use crate::s3::json;
use crate::s3::request::now_ms;

/// The fields that need no condition, besides those that start with `x-ignore-`.
const EXEMPT_FIELDS: [&str; 4] = ["policy", "x-amz-signature", "signature", "awsaccesskeyid"];

#[derive(Debug)]
pub(super) struct PostPolicy {
    expiration: Timestamp,
    conditions: Vec<Condition>,
    /// The allowed sizes of the file, in bytes.
    pub(super) sizes: RangeInclusive<u64>,
}

#[derive(Debug)]
struct Condition {
    /// The name in lower case.
    field: String,
    value: String,
    is_prefix: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PolicyDocument {
    expiration: String,
    conditions: Vec<Value>,
}

fn invalid_policy_error(why: impl Display) -> Error {
    Error::new(400, "InvalidPolicyDocument", format!("The policy is invalid: {why}"))
}

fn violation_error(why: impl Display) -> Error {
    Error::access_denied(format!("Invalid according to Policy: {why}"))
}

fn parse_size(value: &Value) -> Result<u64, Error> {
    let size = value.as_u64().or_else(|| value.as_str()?.parse().ok());
    size.ok_or_else(|| invalid_policy_error(format_args!("{value} is not a number of bytes")))
}

impl PostPolicy {
    pub(super) fn parse(encoded: &str) -> Result<Self, Error> {
        let encoded: Vec<u8> = encoded.bytes().filter(|it| !it.is_ascii_whitespace()).collect();
        let text = BASE64.decode(&encoded).map_err(|_| invalid_policy_error("it is not Base64"))?;
        let text = String::from_utf8(text).map_err(invalid_policy_error)?;
        let document: PolicyDocument = json::parse_object(&text).map_err(invalid_policy_error)?;
        let expiration = document.expiration.parse();
        let expiration = expiration
            .map_err(|_| invalid_policy_error("expiration must look like 2025-01-31T23:59:59Z"))?;
        let mut policy = Self { expiration, conditions: Vec::new(), sizes: 0..=u64::MAX };
        document.conditions.iter().try_for_each(|condition| policy.add_condition(condition))?;
        Ok(policy)
    }

    fn add_condition(&mut self, condition: &Value) -> Result<(), Error> {
        let unknown = || invalid_policy_error(format_args!("{condition} is not a valid condition"));
        let (field, value, is_prefix) = match condition {
            Value::Object(pairs) if pairs.len() == 1 => {
                let (field, value) = pairs.iter().next().ok_or_else(unknown)?;
                (Some(field.as_str()), value, false)
            }
            Value::Array(items) => {
                let [Value::String(operator), first, second] = &items[..] else {
                    return Err(unknown());
                };
                let field = first.as_str().and_then(|name| name.strip_prefix('$'));
                match operator.to_ascii_lowercase().as_str() {
                    "eq" => (field, second, false),
                    "starts-with" => (field, second, true),
                    "content-length-range" => {
                        return self.limit_size(parse_size(first)?, parse_size(second)?);
                    }
                    _ => return Err(unknown()),
                }
            }
            _ => return Err(unknown()),
        };
        let (field, value) = field.zip(value.as_str()).ok_or_else(unknown)?;
        let (field, value) = (field.to_ascii_lowercase(), value.to_owned());
        self.conditions.push(Condition { field, value, is_prefix });
        Ok(())
    }

    fn limit_size(&mut self, min: u64, max: u64) -> Result<(), Error> {
        self.sizes = min.max(*self.sizes.start())..=max.min(*self.sizes.end());
        if self.sizes.is_empty() {
            Err(invalid_policy_error("content-length-range is empty"))
        } else {
            Ok(())
        }
    }

    /// Fails unless the policy is current, every condition holds, and every field has a condition.
    pub(super) fn check(&self, fields: &Fields) -> Result<(), Error> {
        if self.expiration.as_millisecond() < now_ms().cast_signed() {
            return Err(violation_error("Policy expired"));
        }
        if let Some(failed) =
            self.conditions.iter().find(|condition| !condition.is_satisfied_by(fields))
        {
            return Err(violation_error(format_args!(
                "Policy Condition failed for {}",
                failed.field
            )));
        }
        let is_covered = |name: &str| {
            EXEMPT_FIELDS.contains(&name)
                || name.starts_with("x-ignore-")
                || self.conditions.iter().any(|condition| condition.field == name)
        };
        let extra = fields.keys().find(|name| !is_covered(name));
        extra
            .map_or(Ok(()), |name| Err(violation_error(format_args!("Extra input fields: {name}"))))
    }
}

impl Condition {
    /// A missing field counts as empty.
    fn is_satisfied_by(&self, fields: &Fields) -> bool {
        let actual = fields.get(&self.field).map_or("", String::as_str);
        match self.is_prefix {
            // Browsers use the last type of a list such as `image/png, text/html`.
            true if self.field == "content-type" => {
                actual.split(',').all(|kind| kind.trim().starts_with(&self.value))
            }
            true => actual.starts_with(&self.value),
            false => actual == self.value,
        }
    }
}

//! Bucket policies. The only supported statement lets everyone read some files. A policy with
//! anything else is rejected, because ignoring a part of it could expose private files.

use std::fmt::Display;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::error::Error;
use super::json;

const VERSIONS: [&str; 2] = ["2012-10-17", "2008-10-17"];

/// The keys of a bucket that are public.
#[derive(Debug)]
pub(super) struct BucketPolicy(Vec<Resource>);

#[derive(Debug)]
enum Resource {
    Key(String),
    Prefix(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct PolicyDocument<'t> {
    version: Option<String>,
    #[serde(rename = "Id")]
    _id: Option<String>,
    #[serde(borrow)]
    statement: &'t RawValue,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Statement<'t> {
    #[serde(rename = "Sid")]
    _sid: Option<String>,
    effect: String,
    #[serde(borrow)]
    principal: &'t RawValue,
    #[serde(borrow)]
    action: &'t RawValue,
    #[serde(borrow)]
    resource: &'t RawValue,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Principal<'t> {
    #[serde(borrow, rename = "AWS")]
    accounts: &'t RawValue,
}

fn malformed_policy_error(why: impl Display) -> Error {
    let text = format!("The policy is invalid, or does more than allow public reads: {why}");
    Error::new(400, "MalformedPolicy", text)
}

impl BucketPolicy {
    pub(super) fn parse(text: &str, bucket: &str) -> Result<Self, Error> {
        let document: PolicyDocument<'_> =
            json::parse_object(text).map_err(malformed_policy_error)?;
        if document.version.is_some_and(|version| !VERSIONS.contains(&version.as_str())) {
            return Err(malformed_policy_error("Version must be 2012-10-17"));
        }
        let mut resources = Vec::new();
        for statement in
            json::parse_one_or_many(document.statement).map_err(malformed_policy_error)?
        {
            let statement: Statement<'_> =
                json::parse_object(statement.get()).map_err(malformed_policy_error)?;
            let actions = json::parse_strings(statement.action).map_err(malformed_policy_error)?;
            if statement.effect != "Allow" {
                return Err(malformed_policy_error("Effect must be Allow"));
            } else if !is_everyone(statement.principal) {
                return Err(malformed_policy_error(r#"Principal must be "*" or {"AWS": "*"}"#));
            } else if !actions.iter().all(|action| action.eq_ignore_ascii_case("s3:GetObject")) {
                return Err(malformed_policy_error("Action must be s3:GetObject"));
            }
            for name in json::parse_strings(statement.resource).map_err(malformed_policy_error)? {
                resources.push(Resource::parse(&name, bucket)?);
            }
        }
        Ok(Self(resources))
    }

    pub(super) fn is_public(&self, key: &str) -> bool {
        self.0.iter().any(|resource| match resource {
            Resource::Key(public) => key == public,
            Resource::Prefix(prefix) => key.starts_with(prefix),
        })
    }
}

fn is_everyone(principal: &RawValue) -> bool {
    match json::parse_object::<Principal<'_>>(principal.get()) {
        Ok(Principal { accounts }) => {
            json::parse_strings(accounts).is_ok_and(|names| names == ["*"])
        }
        Err(_) => serde_json::from_str::<String>(principal.get()).is_ok_and(|name| name == "*"),
    }
}

impl Resource {
    fn parse(name: &str, bucket: &str) -> Result<Self, Error> {
        let start = format!("arn:aws:s3:::{bucket}/");
        let pattern = name.strip_prefix(&start).filter(|pattern| !pattern.is_empty());
        let pattern = pattern.ok_or_else(|| {
            malformed_policy_error(format_args!(
                "Resource must be {start}*, {start}PREFIX* or {start}KEY"
            ))
        })?;
        let prefix = pattern.strip_suffix('*');
        if prefix.unwrap_or(pattern).contains(['*', '?']) || pattern.contains("${") {
            return Err(malformed_policy_error(
                "Resource may end with *, but has no other wildcard or variable",
            ));
        }
        Ok(prefix.map_or_else(|| Self::Key(pattern.into()), |prefix| Self::Prefix(prefix.into())))
    }
}

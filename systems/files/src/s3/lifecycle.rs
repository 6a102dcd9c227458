//! A bucket's lifecycle rules. The only supported action is `AbortIncompleteMultipartUpload`.

use roxmltree::Node;

use super::error::Error;
use super::xml;

/// Maximum number of rules, and the maximum length of a rule's ID. More is an error.
const RULES_MAX: usize = 100;
const ID_BYTES_MAX: usize = 255;
const DAY_MS: u64 = 86_400_000;
const ABORT_ACTION: &str = "AbortIncompleteMultipartUpload";
/// The elements of rules and filters that S3 supports and squall does not.
const UNSUPPORTED_ELEMENTS: [&str; 8] = [
    "And",
    "Expiration",
    "NoncurrentVersionExpiration",
    "NoncurrentVersionTransition",
    "ObjectSizeGreaterThan",
    "ObjectSizeLessThan",
    "Tag",
    "Transition",
];

#[derive(Debug)]
pub(crate) struct Lifecycle(Vec<LifecycleRule>);

#[derive(Debug)]
struct LifecycleRule {
    is_enabled: bool,
    prefix: String,
    days: u32,
}

impl Lifecycle {
    pub(super) fn parse(text: &str) -> Result<Self, Error> {
        let document = xml::parse(text, "LifecycleConfiguration")?;
        let mut names = document.descendants().map(|node| node.tag_name().name());
        if let Some(name) = names.find(|name| UNSUPPORTED_ELEMENTS.contains(name)) {
            return Err(Error::not_implemented(&format!("{name} in a lifecycle rule")));
        }
        xml::check_children(document.root_element(), &[], &["Rule"])?;
        let rules = xml::children(document.root_element(), "Rule").map(LifecycleRule::parse);
        let rules: Vec<_> = rules.collect::<Result<_, _>>()?;
        if !(1..=RULES_MAX).contains(&rules.len()) {
            return Err(xml::malformed_xml_error(format_args!("expected 1 to {RULES_MAX} rules")));
        }
        Ok(Self(rules))
    }

    /// Parses a document that was validated before it was stored.
    pub(crate) fn parse_stored(text: &str) -> Option<Self> {
        Self::parse(text).ok()
    }

    /// Returns whether an upload of this age must be aborted.
    pub(crate) fn has_expired(&self, key: &str, age_ms: u64) -> bool {
        let mut rules = self.0.iter().filter(|it| it.is_enabled && key.starts_with(&it.prefix));
        rules.any(|rule| age_ms >= u64::from(rule.days) * DAY_MS)
    }
}

impl LifecycleRule {
    fn parse(rule: Node<'_, '_>) -> Result<Self, Error> {
        xml::check_children(rule, &["ID", "Status", "Prefix", "Filter", ABORT_ACTION], &[])?;
        if xml::child_leaf_text(rule, "ID")?.is_some_and(|id| id.len() > ID_BYTES_MAX) {
            return Err(Error::invalid_argument(format!(
                "An ID can have at most {ID_BYTES_MAX} bytes"
            )));
        }
        let is_enabled = match xml::child_leaf_text(rule, "Status")? {
            Some("Enabled") => true,
            Some("Disabled") => false,
            _ => return Err(xml::malformed_xml_error("Status must be Enabled or Disabled")),
        };
        let prefix =
            match (xml::children(rule, "Filter").next(), xml::child_leaf_text(rule, "Prefix")?) {
                (Some(_), Some(_)) => {
                    return Err(xml::malformed_xml_error("a rule has both Filter and Prefix"));
                }
                (Some(filter), None) => {
                    xml::check_children(filter, &["Prefix"], &[])?;
                    xml::child_leaf_text(filter, "Prefix")?
                }
                (None, prefix) => prefix,
            };
        let action = xml::children(rule, ABORT_ACTION).next();
        let action = action
            .ok_or_else(|| xml::malformed_xml_error(format_args!("a rule needs {ABORT_ACTION}")))?;
        xml::check_children(action, &["DaysAfterInitiation"], &[])?;
        let days = xml::child_leaf_text(action, "DaysAfterInitiation")?
            .and_then(|it| it.trim().parse().ok());
        let days = days.filter(|days| *days > 0).ok_or_else(|| {
            Error::invalid_argument("DaysAfterInitiation must be a positive integer")
        })?;
        Ok(Self { is_enabled, prefix: prefix.unwrap_or_default().to_owned(), days })
    }
}

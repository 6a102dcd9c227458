//! Support for states whose rules can be disabled, to show why each is needed.

/// Declares a state's rules as `Rule`, `RULES` and `Known`. The state must provide `fn
/// without(Rule) -> Self`, which returns its initial value with that rule disabled.
#[macro_export]
macro_rules! state_rules {
    (
        $state:ty;
        $($tag:literal $rule:ident $name:literal $text:literal, without $without:literal;)*
    ) => {
        /// A rule that can be disabled.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Rule {
            $(#[doc = $text] $rule = $tag,)*
        }

        /// All rules that can be disabled.
        pub const RULES: &[Known] = &[$(Known {
            rule: Rule::$rule,
            name: $name,
            without: $without,
            initial: || <$state>::without(Rule::$rule),
        },)*];

        /// The description of a rule.
        #[derive(Clone, Copy, Debug)]
        pub struct Known {
            /// The rule.
            pub rule: Rule,
            /// The rule's name on the command line.
            pub name: &'static str,
            /// The consequence of disabling the rule.
            pub without: &'static str,
            /// Creates the initial state with the rule disabled.
            pub initial: fn() -> $state,
        }

        impl Rule {
            /// Returns the rule's description.
            #[must_use]
            pub const fn known(self) -> &'static Known {
                &RULES[self as usize - 1]
            }

            /// Looks up a rule by name.
            #[must_use]
            pub fn find(name: &str) -> Option<Self> {
                RULES.iter().find(|known| known.name == name).map(|known| known.rule)
            }
        }
    };
}

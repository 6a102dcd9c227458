//! Generates request sequences from a grammar.
//!
//! A template is a list of words. A word such as `<key>` is replaced by a random alternative of the
//! rule with that name. These words are built in:
//!
//! | word | meaning |
//! |---|---|
//! | `;` | ends a request |
//! | `@` | before a request: the second client sends it |
//! | `''` | an empty argument |
//! | `<next>` | a stream ID that is higher than all earlier ones |
//! | `<next-ms>` | such an ID in the form `ms-*` |
//! | `<old>`, `<recent>` | any of those IDs, or one of the last few |
//! | `<burst>` | at the start of a template: repeats it up to `BURST_MAX` times |

use squall_node::Random;

use crate::connection::Request;

/// The names of the rules, and their alternatives.
pub(crate) type GrammarRules = &'static [(&'static str, &'static [&'static str])];

/// A Redis stream node holds 100 entries, and approximate trimming removes only whole nodes.
const BURST_MAX: u64 = 260;
const IDS_PER_MS: u64 = 3;
const RECENT_IDS: u64 = 8;

/// Scripts, each of which is a single argument.
const SCRIPT_SOURCES: &[(&str, &str)] = &[
    ("<call>", "return redis.call(unpack(ARGV))"),
    ("<pcall>", "return {redis.pcall(unpack(ARGV))}"),
    ("<select-and-call>", "redis.call('select', ARGV[1]) return redis.call(unpack(ARGV, 2))"),
    (
        "<transfer>",
        "local value = redis.call('incr', KEYS[1]) redis.call('select', ARGV[1]) \
         return {value, redis.call('incrby', KEYS[1], value)}",
    ),
    ("<select-and-fail>", "redis.call('select', ARGV[1]) redis.call('set', KEYS[1], 7) error('x')"),
];

/// A request, and the client that sends it.
pub(crate) struct Step {
    pub(crate) client: usize,
    pub(crate) request: Request,
}

pub(crate) struct Generator {
    rules: GrammarRules,
    random: Random,
    /// The number of stream IDs generated so far.
    ids: u64,
}

impl Generator {
    pub(crate) fn new(rules: GrammarRules, seed: u64) -> Self {
        Self { rules, random: Random::new(seed), ids: 0 }
    }

    pub(crate) fn generate(&mut self, template: &str) -> Vec<Step> {
        let mut words = Vec::new();
        self.expand(template, &mut words);
        let step = |words: &[String]| {
            let client = usize::from(words[0] == "@");
            let argument =
                |word: &String| if word == "''" { vec![] } else { word.clone().into_bytes() };
            Step { client, request: words[client..].iter().map(argument).collect() }
        };
        words.split(|word| word == ";").filter(|words| !words.is_empty()).map(step).collect()
    }

    fn expand(&mut self, template: &str, words: &mut Vec<String>) {
        if let Some(rest) = template.strip_prefix("<burst> ") {
            for _ in 0..=self.random.below(BURST_MAX) {
                self.expand(rest, words);
                words.push(";".to_owned());
            }
            return;
        }
        let rules = self.rules;
        for word in template.split_whitespace() {
            if let Some((_, alternatives)) = rules.iter().find(|(name, _)| *name == word) {
                let alternative = *self.random.pick(alternatives).unwrap();
                self.expand(alternative, words);
            } else {
                words.push(self.expand_terminal(word));
            }
        }
    }

    fn expand_terminal(&mut self, word: &str) -> String {
        let id = |number: u64| format!("{}-{}", number / IDS_PER_MS, number % IDS_PER_MS);
        match word {
            "<next>" => {
                self.ids += 1;
                id(self.ids)
            }
            "<next-ms>" => {
                self.ids += 1;
                format!("{}-*", self.ids / IDS_PER_MS)
            }
            "<old>" => id(self.random.below(self.ids + 1)),
            "<recent>" => id(self.ids.saturating_sub(self.random.below(RECENT_IDS))),
            _ if word.starts_with('<') => {
                let source = SCRIPT_SOURCES.iter().find(|(name, _)| *name == word);
                source.unwrap_or_else(|| panic!("unknown rule {word}")).1.to_owned()
            }
            _ => match word.strip_prefix('(') {
                Some(rest) => format!("({}", self.expand_terminal(rest)),
                None => word.to_owned(),
            },
        }
    }
}

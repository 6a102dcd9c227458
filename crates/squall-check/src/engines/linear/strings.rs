//! Checks appendable strings by reducing them to registers.
//!
//! A read of `"abc"` reveals more than a value: `"a"` was put, then `"b"` was appended, then `"c"`.
//! If every read splits into words in only one way, and the writer of each word is unambiguous,
//! then every string operation maps to a register operation:
//!
//! - `get` is a read, and `put` is a write.
//! - An append whose word occurs in some read is a compare-and-set from one string to another.
//! - Any other append produces a string that is not a prefix of any read, as does a `put` of such a
//!   string. All these strings map to one value, [`UNOBSERVED`], which only a `put` can leave.
//!
//! The two histories have the same valid orders. An order that is valid for the string is valid for
//! the register: a read needs each of its words, and each word's append must have found the
//! preceding prefix. Any other append produces a string that is not a prefix of any read, or else
//! that read could be split in a second way. Conversely, by induction over a valid register order,
//! the string equals the register's value or, at [`UNOBSERVED`], is never read.
//!
//! Most histories therefore need no search (`zones.rs`), and the rest benefit from the register
//! optimizations. If the writer of a word is ambiguous, the generic search is used.

use std::cmp::Reverse;

use squall_collections::SortedSet;
use squall_history::{PackedOperations, Value, shorten};

use super::explain::{PartitionOps, STATE_TEXT_MAX};
use super::op::Op;
use super::prepare::PreparedOps;
use super::register::{Action, INITIAL_ID, Register};
use super::search::Limits;
use super::spec::StringOp;
use super::{Options, bisect_broken_prefix};
use crate::base::anomaly::{Anomaly, NOT_LINEARIZABLE, OpRef, format_client};
use crate::base::intern::{DeterministicMap, NO_ID, to_u32};

/// Maximum number of bytes examined to split all reads into words. A history that needs more falls
/// back to the generic search.
const SCANNED_BYTES_MAX: usize = 1 << 27;
/// The value that represents all strings that are not a prefix of any read.
const UNOBSERVED: u32 = 1;
/// The id of the first observed string.
const FIRST_OBSERVED_ID: u32 = 2;

/// The operations on one string, translated to register operations.
pub(super) struct StringOps<'t, 'h> {
    key: Value,
    operations: &'h PackedOperations<'h>,
    ops: Vec<Op>,
    /// The string operation behind each entry of `ops`.
    string_ops: Vec<StringOp<'t>>,
    /// The observed strings, indexed by value.
    observed: Vec<ObservedString<'t>>,
}

/// A string that a read returned, or a prefix of one.
#[derive(Clone, Copy)]
struct ObservedString<'t> {
    text: &'t str,
    /// The id of the string without its last word.
    prefix: u32,
    /// Length of the last word.
    word_len: usize,
    /// The earliest time by which all its words could have been written.
    begin: usize,
    /// The end of the first read that observed this string or an extension of it.
    end: usize,
}

impl<'t> ObservedString<'t> {
    /// Returns the last word.
    fn last_word(&self) -> &'t str {
        &self.text[self.text.len() - self.word_len..]
    }
}

/// The operations that may have written a word.
#[derive(Default)]
struct WordWriters {
    puts_count: usize,
    /// The start of the first `put` of the word.
    put_start: usize,
    /// The operations that appended the word.
    appends: Vec<usize>,
    /// The string that consists of just this word, if a `put` may have produced it.
    put: Option<u32>,
    /// The strings that were produced by appending this word.
    appended: Vec<u32>,
}

impl<'t, 'h> StringOps<'t, 'h> {
    /// Translates the operations. Returns `None` if the writer of a word is ambiguous.
    pub(super) fn from_ops(
        key: &Value,
        operations: &'h PackedOperations<'h>,
        ops: &[Op<u32>],
        on_text: &dyn Fn(u32) -> Option<StringOp<'t>>,
    ) -> Option<Self> {
        let string_ops: Vec<StringOp<'t>> =
            ops.iter().map(|op| on_text(op.action)).collect::<Option<_>>()?;
        // Appending an empty string has no effect.
        let matters =
            |(_, string_ops): &(&Op<u32>, StringOp<'t>)| *string_ops != StringOp::Append("");
        let (ops, string_ops): (Vec<_>, Vec<_>) =
            ops.iter().zip(string_ops).filter(matters).unzip();
        let mut words = WordIndex::new(&ops, &string_ops);
        let (reads, mut observed) = words.resolve_reads(&ops, &string_ops)?;
        for (op, read) in ops.iter().zip(&reads) {
            if let (Some(id), Some(end)) = (read, op.end()) {
                let first = &mut observed[*id as usize].end;
                *first = end.min(*first);
            }
        }
        // A read of a string also observes its prefixes, which have lower ids.
        for id in (FIRST_OBSERVED_ID as usize..observed.len()).rev() {
            let ObservedString { end, prefix, .. } = observed[id];
            let first = &mut observed[prefix as usize].end;
            *first = end.min(*first);
        }
        words.index_observed(&ops, &mut observed);
        let appended = words.attribute_appends(&ops, &string_ops, &observed)?;
        let action = |(at, op): (usize, &&Op<u32>)| {
            let action = match (string_ops[at], appended[at]) {
                (StringOp::Get(_), _) => Action::Read(reads[at]?),
                (StringOp::Put(""), _) => Action::Write(INITIAL_ID),
                (StringOp::Put(word), _) => Action::Write(words.put_value_id(word, &observed)),
                (StringOp::Append(_), Some(id)) => Action::Cas(observed[id as usize].prefix, id),
                (StringOp::Append(_), None) => Action::Write(UNOBSERVED),
            };
            Some(op.with_action(action))
        };
        let ops = ops.iter().enumerate().map(action).collect::<Option<_>>()?;
        Some(Self { key: key.clone(), operations, ops, string_ops, observed })
    }
}

/// The words that were put or appended.
struct WordIndex<'t> {
    ids: DeterministicMap<&'t [u8], u32>,
    sources: Vec<WordWriters>,
    /// The distinct word lengths.
    lens: Vec<usize>,
    /// The remaining budget, in bytes examined.
    budget_left: usize,
}

/// How a prefix of a string splits into words.
#[derive(Clone, Copy)]
struct WordSplit {
    /// The number of possible splits, capped at 2.
    split_count: u8,
    /// Length of the last word, if the split is unique.
    word_len: usize,
    /// The id of the prefix, or [`NO_ID`].
    id: u32,
}

impl<'t> WordIndex<'t> {
    fn new(ops: &[&Op<u32>], does: &[StringOp<'t>]) -> Self {
        let (mut ids, mut sources) = (DeterministicMap::default(), Vec::<WordWriters>::new());
        for (at, does) in does.iter().enumerate() {
            let (StringOp::Put(word) | StringOp::Append(word)) = does else { continue };
            if word.is_empty() {
                continue;
            }
            let id = *ids.entry(word.as_bytes()).or_insert(to_u32(sources.len()));
            if id as usize == sources.len() {
                sources.push(WordWriters::default());
            }
            let sources = &mut sources[id as usize];
            match does {
                StringOp::Append(_) => sources.appends.push(at),
                StringOp::Put(_) | StringOp::Get(_) => {
                    if sources.puts_count == 0 {
                        sources.put_start = ops[at].start();
                    }
                    sources.puts_count += 1;
                }
            }
        }
        let is_word = |does: &&StringOp<'t>| !matches!(does, StringOp::Get(_) | StringOp::Put(""));
        let mut lens: Vec<usize> =
            does.iter().filter(is_word).map(|does| does.text().len()).collect();
        lens.sort_unstable();
        lens.dedup();
        Self { ids, sources, lens, budget_left: SCANNED_BYTES_MAX }
    }

    /// Returns the value that a `put` produced. A string that was read before any `put` of it began
    /// has no source.
    fn put_value_id(&self, word: &str, seen: &[ObservedString<'t>]) -> u32 {
        let sources = self.ids.get(word.as_bytes()).map(|&id| &self.sources[id as usize]);
        let in_time = |sources: &&WordWriters| {
            sources.put.is_some_and(|id| sources.put_start < seen[id as usize].end)
        };
        sources.filter(in_time).and_then(|sources| sources.put).unwrap_or(UNOBSERVED)
    }

    /// Returns the value that each operation read, and all observed strings. Returns `None` if a
    /// string can be split in more than one way.
    fn resolve_reads(
        &mut self,
        ops: &[&Op<u32>],
        does: &[StringOp<'t>],
    ) -> Option<(Vec<Option<u32>>, Vec<ObservedString<'t>>)> {
        let none =
            ObservedString { text: "", prefix: INITIAL_ID, word_len: 0, begin: 0, end: usize::MAX };
        let mut seen = vec![none; FIRST_OBSERVED_ID as usize];
        let mut reads = vec![None; ops.len()];
        let is_read = |&at: &usize| matches!(does[at], StringOp::Get(_));
        let mut order: Vec<usize> = (0..does.len()).filter(is_read).collect();
        // Sorting groups strings with a common prefix, so each prefix is examined only once.
        order.sort_unstable_by_key(|&at| does[at].text());
        let mut before = "";
        let mut cuts = vec![WordSplit { split_count: 1, word_len: 0, id: INITIAL_ID }];
        for at in order {
            let text = does[at].text();
            let common = text.bytes().zip(before.bytes()).take_while(|(a, b)| a == b).count();
            cuts.truncate(common + 1);
            for end in common + 1..=text.len() {
                let cut = self.compute_split(&text.as_bytes()[..end], &cuts)?;
                cuts.push(cut);
            }
            before = text;
            reads[at] = Some(intern_prefixes(text, &mut cuts, &mut seen)?);
        }
        Some((reads, seen))
    }

    /// Computes how a string splits into words, given the splits of all its prefixes.
    fn compute_split(&mut self, text: &[u8], before: &[WordSplit]) -> Option<WordSplit> {
        let mut cut = WordSplit { split_count: 0, word_len: 0, id: NO_ID };
        for &word_len in self.lens.iter().take_while(|&&len| len <= text.len()) {
            let start = text.len() - word_len;
            self.budget_left = self.budget_left.checked_sub(1)?;
            if before[start].split_count == 0 {
                continue;
            }
            self.budget_left = self.budget_left.checked_sub(word_len)?;
            let Some(&word) = self.ids.get(&text[start..]) else { continue };
            // Only the first word can come from a `put`.
            if start == 0 || !self.sources[word as usize].appends.is_empty() {
                cut.split_count = (cut.split_count + before[start].split_count).min(2);
                cut.word_len = word_len;
            }
        }
        Some(cut)
    }

    /// Registers each observed string under its last word, and computes the earliest time it could
    /// have existed.
    fn index_observed(&mut self, ops: &[&Op<u32>], seen: &mut [ObservedString<'t>]) {
        for id in FIRST_OBSERVED_ID as usize..seen.len() {
            let text = seen[id];
            // A word that was never written has no source.
            let Some(&word) = self.ids.get(text.last_word().as_bytes()) else { continue };
            let sources = &mut self.sources[word as usize];
            let mut first = sources.appends.first().map_or(usize::MAX, |&at| ops[at].start());
            if text.prefix == INITIAL_ID && sources.puts_count > 0 {
                sources.put = Some(to_u32(id));
                first = first.min(sources.put_start);
            } else {
                sources.appended.push(to_u32(id));
            }
            seen[id].begin = seen[text.prefix as usize].begin.max(first);
        }
    }

    /// Returns the observed string, if any, that each append produced, or `None` if any is
    /// ambiguous.
    ///
    /// A string needs an append that began before the string was first read and ended after its
    /// predecessor could have existed. Strings are processed in order of their first reads, so that
    /// the result does not depend on later events.
    fn attribute_appends(
        &mut self,
        ops: &[&Op<u32>],
        does: &[StringOp<'t>],
        seen: &[ObservedString<'t>],
    ) -> Option<Vec<Option<u32>>> {
        let changes = ops.iter().zip(does).filter(|(_, does)| !matches!(does, StringOp::Get(_)));
        let written_at = changes.filter_map(|(op, _)| op.end()).min().unwrap_or(usize::MAX);
        let is_emptied = does.contains(&StringOp::Put(""));
        let mut led_to = vec![None; ops.len()];
        for word in 0..self.sources.len() {
            let mut texts = std::mem::take(&mut self.sources[word].appended);
            texts.sort_by_key(|&id| seen[id as usize].end);
            let mut left = self.sources[word].appends.clone();
            for &id in &texts {
                let text = &seen[id as usize];
                let begin = seen[text.prefix as usize].begin;
                let may_be = |&at: &usize| {
                    ops[at].start() < text.end && ops[at].end().is_none_or(|end| end > begin)
                };
                let mut sources = (0..left.len()).filter(|&place| may_be(&left[place]));
                match (sources.next(), sources.next()) {
                    // No append explains the reads of this string.
                    (None, _) => {}
                    (Some(place), None) => led_to[left.remove(place)] = Some(id),
                    (Some(_), Some(_)) => return None,
                }
            }
            // The remaining appends produced unobserved strings, unless an observed string could
            // have recurred, or they could have acted as a `put` on an empty string.
            let comes_back = |&id: &u32| is_emptied || self.is_put_repeatedly(id, seen);
            let may_be_first = |&at: &usize| is_emptied || ops[at].start() < written_at;
            let is_put = self.sources[word].put.is_some();
            if !left.is_empty() && texts.iter().any(comes_back)
                || is_put && left.iter().any(may_be_first)
            {
                return None;
            }
        }
        Some(led_to)
    }

    /// Returns whether the first word of a string was put more than once.
    fn is_put_repeatedly(&self, mut id: u32, seen: &[ObservedString<'t>]) -> bool {
        while seen[id as usize].prefix != INITIAL_ID {
            id = seen[id as usize].prefix;
        }
        let first = self.ids.get(seen[id as usize].last_word().as_bytes());
        first.is_some_and(|&word| self.sources[word as usize].puts_count > 1)
    }
}

/// Assigns ids to a string and its prefixes, and returns the string's id. Returns `None` if it can
/// be split in more than one way.
fn intern_prefixes<'t>(
    text: &'t str,
    cuts: &mut [WordSplit],
    seen: &mut Vec<ObservedString<'t>>,
) -> Option<u32> {
    let whole = cuts[text.len()];
    if whole.split_count == 0 && whole.id == NO_ID {
        cuts[text.len()].id = to_u32(seen.len());
        seen.push(ObservedString {
            text,
            prefix: INITIAL_ID,
            word_len: text.len(),
            begin: 0,
            end: usize::MAX,
        });
    }
    if whole.split_count > 1 {
        return None;
    }
    let mut ends = Vec::new();
    let mut end = text.len();
    while cuts[end].id == NO_ID {
        ends.push(end);
        end -= cuts[end].word_len;
    }
    let mut prefix = cuts[end].id;
    for end in ends.into_iter().rev() {
        let id = to_u32(seen.len());
        let word_len = cuts[end].word_len;
        let text = text.get(..end)?;
        seen.push(ObservedString { text, prefix, word_len, begin: 0, end: usize::MAX });
        cuts[end].id = id;
        prefix = id;
    }
    Some(prefix)
}

fn quote(text: &str) -> String {
    shorten(Value::from(text).to_edn(), STATE_TEXT_MAX)
}

impl<'h> PartitionOps<'h, Register> for StringOps<'_, 'h> {
    fn key(&self) -> &Value {
        &self.key
    }

    fn ops(&self) -> &[Op] {
        &self.ops
    }

    fn operations(&self) -> &'h PackedOperations<'h> {
        self.operations
    }

    fn value_count(&self) -> usize {
        self.observed.len()
    }

    /// An append whose word had not been read by `end` could have been applied to any string.
    fn ops_until(&self, end: usize) -> Vec<Op> {
        let known = |op: &Op| match op.action {
            Action::Cas(_, id) if self.observed[id as usize].end > end => {
                op.with_action(Action::Write(UNOBSERVED)).at_time(end)
            }
            _ => op.at_time(end),
        };
        self.ops.iter().take_while(|op| op.start() < end).map(known).collect()
    }

    fn broken_prefix_end(&self, _: &PreparedOps, options: &Options) -> Option<usize> {
        let mut ends: Vec<usize> = self.ops.iter().filter_map(Op::end).collect();
        ends.sort_unstable();
        Some(bisect_broken_prefix(
            self,
            &mut Register,
            &ends,
            options,
            Limits::from_options(options),
        ))
    }

    /// Describes a long string by the write that is missing from it.
    fn specific_anomaly(&self, prefix: &PreparedOps, _: &Options) -> Option<Anomaly> {
        let read = prefix.closed.iter().max_by_key(|op| op.end())?;
        let Action::Read(text) = read.action else { return None };
        let operation = self.operation(read);
        let who = format_client(&operation);
        let observation = self.describe_observation(read)?;
        let missed = self.first_missed_write(read, text);
        let why = match missed {
            Some((op, does)) => {
                let verb = if does.is_put() { "put" } else { "appended" };
                format!(
                    "although {} had already {verb} {}",
                    format_client(&self.operation(op)),
                    quote(does.text())
                )
            }
            None => "which no order of the operations explains".to_owned(),
        };
        let missed = missed.map(|(op, _)| OpRef::from_operation(&self.operation(op)));
        let ops = missed.into_iter().chain([OpRef::from_operation(&operation)]).collect();
        let details = Value::record([("key", self.key.clone())]);
        let title = format!("{who} {observation}, {why}");
        Some(Anomaly::new(&NOT_LINEARIZABLE, title, ops).with_details(details))
    }

    fn state_noun(&self) -> &'static str {
        "text"
    }

    fn describe_state(&self, _: &Register, state: u32) -> String {
        match state {
            UNOBSERVED => "a string that no client read".to_owned(),
            state => quote(self.observed[state as usize].text),
        }
    }

    fn describe_observation(&self, op: &Op) -> Option<String> {
        let Action::Read(text) = op.action else { return None };
        let text = self.describe_state(&Register, text);
        let key = if self.key.is_nil() { "" } else { &format!(" from key {}", self.key.to_edn()) };
        Some(format!("read {text}{key}"))
    }

    fn expected_value(&self, action: Action) -> Value {
        let text = action.expected_state().and_then(|state| self.observed.get(state as usize));
        text.map_or(Value::Nil, |seen| seen.text.into())
    }
}

impl<'h> StringOps<'_, 'h> {
    /// Returns the first write that a read should have observed but did not: it ended before the
    /// read began, and no `put` could have overwritten it since.
    fn first_missed_write(&self, read: &Op, text: u32) -> Option<(&Op, StringOp<'_>)> {
        let mut words = SortedSet::new();
        let (mut at, mut first) = (text, "");
        while at != INITIAL_ID {
            first = self.observed[at as usize].last_word();
            words.insert(first);
            at = self.observed[at as usize].prefix;
        }
        let all = || self.ops.iter().zip(self.string_ops.iter().copied());
        let end = |op: &Op| op.end().unwrap_or(usize::MAX);
        let puts = all().filter(|(op, does)| does.is_put() && Some(op.start()) < read.end());
        let mut put_ends: Vec<usize> = puts.map(|(op, _)| end(op)).collect();
        put_ends.sort_unstable_by_key(|&end| Reverse(end));
        let is_missed = |(op, does): &(&Op, StringOp<'_>)| {
            let own = if does.is_put() { op.end() } else { None };
            let replaced = put_ends.iter().find(|&&end| Some(end) != own);
            let is_there = match does {
                StringOp::Get(_) => true,
                StringOp::Put(word) => *word == first,
                StringOp::Append(word) => words.contains(word),
            };
            !is_there && end(op) < read.start() && replaced.is_none_or(|&end| end < op.start())
        };
        all().filter(is_missed).min_by_key(|(op, _)| op.end())
    }
}

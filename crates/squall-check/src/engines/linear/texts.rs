//! Checks appendable strings by reducing them to registers.
//!
//! A read of `"abc"` reveals more than a value: `"a"` was put, then `"b"` was appended, then `"c"`.
//! If every read splits into words in only one way, and the writer of each word is unambiguous,
//! then every string operation maps to a register operation:
//!
//! - `get` is a read, and `put` is a write.
//! - An append whose word occurs in some read is a compare-and-set from one string to another.
//! - Any other append produces a string that is not a prefix of any read, as does a `put` of such a
//!   string. All these strings map to one value, [`UNSEEN`], which only a `put` can leave.
//!
//! The two histories have the same valid orders. An order that is valid for the string is valid for
//! the register: a read needs each of its words, and each word's append must have found the
//! preceding prefix. Any other append produces a string that is not a prefix of any read, or else
//! that read could be split in a second way. Conversely, by induction over a valid register order,
//! the string equals the register's value or, at [`UNSEEN`], is never read.
//!
//! Most histories therefore need no search (`zones.rs`), and the rest benefit from the register
//! optimizations. If the writer of a word is ambiguous, the generic search is used.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use squall_history::{PackedOperations, Value, shorten};

use super::explain::{STATE_TEXT_MAX, Subject};
use super::op::Op;
use super::prepare::Prepared;
use super::register::{Action, INITIAL, Register};
use super::search::Limits;
use super::spec::OnText;
use super::{Options, bisect_broken_end};
use crate::base::anomaly::{Anomaly, NOT_LINEARIZABLE, OpRef, client};
use crate::base::intern::{FixedMap, NONE, number};

/// Maximum number of bytes examined to split all reads into words. A history that needs more falls
/// back to the generic search.
const SCANNED_BYTES_MAX: usize = 1 << 27;
/// The value that represents all strings that are not a prefix of any read.
const UNSEEN: u32 = 1;
/// The id of the first observed string.
const FIRST_SEEN: u32 = 2;

/// The operations on one string, translated to register operations.
pub(super) struct Texts<'t, 'h> {
    key: Value,
    operations: &'h PackedOperations<'h>,
    ops: Vec<Op>,
    /// The string operation behind each entry of `ops`.
    does: Vec<OnText<'t>>,
    /// The observed strings, indexed by value.
    seen: Vec<Seen<'t>>,
}

/// A string that a read returned, or a prefix of one.
#[derive(Clone, Copy)]
struct Seen<'t> {
    text: &'t str,
    /// The id of the string without its last word.
    before: u32,
    /// Length of the last word.
    word_len: usize,
    /// The earliest time by which all its words could have been written.
    begin: usize,
    /// The end of the first read that observed this string or an extension of it.
    end: usize,
}

impl<'t> Seen<'t> {
    /// Returns the last word.
    fn word(&self) -> &'t str {
        &self.text[self.text.len() - self.word_len..]
    }
}

/// The operations that may have written a word.
#[derive(Default)]
struct Sources {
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

impl<'t, 'h> Texts<'t, 'h> {
    /// Translates the operations. Returns `None` if the writer of a word is ambiguous.
    pub(super) fn of(
        key: &Value,
        operations: &'h PackedOperations<'h>,
        ops: &[Op<u32>],
        on_text: impl Fn(u32) -> Option<OnText<'t>>,
    ) -> Option<Self> {
        let does: Vec<OnText<'t>> =
            ops.iter().map(|op| on_text(op.action)).collect::<Option<_>>()?;
        // Appending an empty string has no effect.
        let matters = |(_, does): &(&Op<u32>, OnText<'t>)| *does != OnText::Append("");
        let (ops, does): (Vec<_>, Vec<_>) = ops.iter().zip(does).filter(matters).unzip();
        let mut words = Words::of(&ops, &does);
        let (reads, mut seen) = words.of_reads(&ops, &does)?;
        for (op, read) in ops.iter().zip(&reads) {
            if let (Some(id), Some(end)) = (read, op.end()) {
                let first = &mut seen[*id as usize].end;
                *first = end.min(*first);
            }
        }
        // A read of a string also observes its prefixes, which have lower ids.
        for id in (FIRST_SEEN as usize..seen.len()).rev() {
            let Seen { end, before, .. } = seen[id];
            let first = &mut seen[before as usize].end;
            *first = end.min(*first);
        }
        words.note_texts(&ops, &mut seen);
        let appended = words.attribute_appends(&ops, &does, &seen)?;
        let action = |(at, op): (usize, &&Op<u32>)| {
            let action = match (does[at], appended[at]) {
                (OnText::Get(_), _) => Action::Read(reads[at]?),
                (OnText::Put(""), _) => Action::Write(INITIAL),
                (OnText::Put(word), _) => Action::Write(words.put_text(word, &seen)),
                (OnText::Append(_), Some(id)) => Action::Cas(seen[id as usize].before, id),
                (OnText::Append(_), None) => Action::Write(UNSEEN),
            };
            Some(op.with_action(action))
        };
        let ops = ops.iter().enumerate().map(action).collect::<Option<_>>()?;
        Some(Self { key: key.clone(), operations, ops, does, seen })
    }
}

/// The words that were put or appended.
struct Words<'t> {
    ids: FixedMap<&'t [u8], u32>,
    sources: Vec<Sources>,
    /// The distinct word lengths.
    lens: Vec<usize>,
    /// The remaining budget, in bytes examined.
    left: usize,
}

/// How a prefix of a string splits into words.
#[derive(Clone, Copy)]
struct Cut {
    /// The number of possible splits, capped at 2.
    ways_count: u8,
    /// Length of the last word, if the split is unique.
    word_len: usize,
    /// The id of the prefix, or [`NONE`].
    id: u32,
}

impl<'t> Words<'t> {
    fn of(ops: &[&Op<u32>], does: &[OnText<'t>]) -> Self {
        let (mut ids, mut sources) = (FixedMap::default(), Vec::<Sources>::new());
        for (at, does) in does.iter().enumerate() {
            let (OnText::Put(word) | OnText::Append(word)) = does else { continue };
            if word.is_empty() {
                continue;
            }
            let id = *ids.entry(word.as_bytes()).or_insert(number(sources.len()));
            if id as usize == sources.len() {
                sources.push(Sources::default());
            }
            let sources = &mut sources[id as usize];
            match does {
                OnText::Append(_) => sources.appends.push(at),
                OnText::Put(_) | OnText::Get(_) => {
                    if sources.puts_count == 0 {
                        sources.put_start = ops[at].start();
                    }
                    sources.puts_count += 1;
                }
            }
        }
        let is_word = |does: &&OnText<'t>| !matches!(does, OnText::Get(_) | OnText::Put(""));
        let mut lens: Vec<usize> =
            does.iter().filter(is_word).map(|does| does.text().len()).collect();
        lens.sort_unstable();
        lens.dedup();
        Self { ids, sources, lens, left: SCANNED_BYTES_MAX }
    }

    /// Returns the value that a `put` produced. A string that was read before any `put` of it began
    /// has no source.
    fn put_text(&self, word: &str, seen: &[Seen<'t>]) -> u32 {
        let sources = self.ids.get(word.as_bytes()).map(|&id| &self.sources[id as usize]);
        let in_time = |sources: &&Sources| {
            sources.put.is_some_and(|id| sources.put_start < seen[id as usize].end)
        };
        sources.filter(in_time).and_then(|sources| sources.put).unwrap_or(UNSEEN)
    }

    /// Returns the value that each operation read, and all observed strings. Returns `None` if a
    /// string can be split in more than one way.
    fn of_reads(
        &mut self,
        ops: &[&Op<u32>],
        does: &[OnText<'t>],
    ) -> Option<(Vec<Option<u32>>, Vec<Seen<'t>>)> {
        let none = Seen { text: "", before: INITIAL, word_len: 0, begin: 0, end: usize::MAX };
        let mut seen = vec![none; FIRST_SEEN as usize];
        let mut reads = vec![None; ops.len()];
        let is_read = |&at: &usize| matches!(does[at], OnText::Get(_));
        let mut order: Vec<usize> = (0..does.len()).filter(is_read).collect();
        // Sorting groups strings with a common prefix, so each prefix is examined only once.
        order.sort_unstable_by_key(|&at| does[at].text());
        let mut before = "";
        let mut cuts = vec![Cut { ways_count: 1, word_len: 0, id: INITIAL }];
        for at in order {
            let text = does[at].text();
            let common = text.bytes().zip(before.bytes()).take_while(|(a, b)| a == b).count();
            cuts.truncate(common + 1);
            for end in common + 1..=text.len() {
                let cut = self.cut(&text.as_bytes()[..end], &cuts)?;
                cuts.push(cut);
            }
            before = text;
            reads[at] = Some(number_of(text, &mut cuts, &mut seen)?);
        }
        Some((reads, seen))
    }

    /// Computes how a string splits into words, given the splits of all its prefixes.
    fn cut(&mut self, text: &[u8], before: &[Cut]) -> Option<Cut> {
        let mut cut = Cut { ways_count: 0, word_len: 0, id: NONE };
        for &word_len in self.lens.iter().take_while(|&&len| len <= text.len()) {
            let start = text.len() - word_len;
            self.left = self.left.checked_sub(1)?;
            if before[start].ways_count == 0 {
                continue;
            }
            self.left = self.left.checked_sub(word_len)?;
            let Some(&word) = self.ids.get(&text[start..]) else { continue };
            // Only the first word can come from a `put`.
            if start == 0 || !self.sources[word as usize].appends.is_empty() {
                cut.ways_count = (cut.ways_count + before[start].ways_count).min(2);
                cut.word_len = word_len;
            }
        }
        Some(cut)
    }

    /// Registers each observed string under its last word, and computes the earliest time it could
    /// have existed.
    fn note_texts(&mut self, ops: &[&Op<u32>], seen: &mut [Seen<'t>]) {
        for id in FIRST_SEEN as usize..seen.len() {
            let text = seen[id];
            // A word that was never written has no source.
            let Some(&word) = self.ids.get(text.word().as_bytes()) else { continue };
            let sources = &mut self.sources[word as usize];
            let mut first = sources.appends.first().map_or(usize::MAX, |&at| ops[at].start());
            if text.before == INITIAL && sources.puts_count > 0 {
                sources.put = Some(number(id));
                first = first.min(sources.put_start);
            } else {
                sources.appended.push(number(id));
            }
            seen[id].begin = seen[text.before as usize].begin.max(first);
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
        does: &[OnText<'t>],
        seen: &[Seen<'t>],
    ) -> Option<Vec<Option<u32>>> {
        let changes = ops.iter().zip(does).filter(|(_, does)| !matches!(does, OnText::Get(_)));
        let written_at = changes.filter_map(|(op, _)| op.end()).min().unwrap_or(usize::MAX);
        let is_emptied = does.contains(&OnText::Put(""));
        let mut led_to = vec![None; ops.len()];
        for word in 0..self.sources.len() {
            let mut texts = std::mem::take(&mut self.sources[word].appended);
            texts.sort_by_key(|&id| seen[id as usize].end);
            let mut left = self.sources[word].appends.clone();
            for &id in &texts {
                let text = &seen[id as usize];
                let begin = seen[text.before as usize].begin;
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
            let comes_back = |&id: &u32| is_emptied || self.may_come_back(id, seen);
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
    fn may_come_back(&self, mut id: u32, seen: &[Seen<'t>]) -> bool {
        while seen[id as usize].before != INITIAL {
            id = seen[id as usize].before;
        }
        let first = self.ids.get(seen[id as usize].word().as_bytes());
        first.is_some_and(|&word| self.sources[word as usize].puts_count > 1)
    }
}

/// Assigns ids to a string and its prefixes, and returns the string's id. Returns `None` if it can
/// be split in more than one way.
fn number_of<'t>(text: &'t str, cuts: &mut [Cut], seen: &mut Vec<Seen<'t>>) -> Option<u32> {
    let whole = cuts[text.len()];
    if whole.ways_count == 0 && whole.id == NONE {
        cuts[text.len()].id = number(seen.len());
        seen.push(Seen { text, before: INITIAL, word_len: text.len(), begin: 0, end: usize::MAX });
    }
    if whole.ways_count > 1 {
        return None;
    }
    let mut ends = Vec::new();
    let mut end = text.len();
    while cuts[end].id == NONE {
        ends.push(end);
        end -= cuts[end].word_len;
    }
    let mut before = cuts[end].id;
    for end in ends.into_iter().rev() {
        let id = number(seen.len());
        let word_len = cuts[end].word_len;
        let text = text.get(..end)?;
        seen.push(Seen { text, before, word_len, begin: 0, end: usize::MAX });
        cuts[end].id = id;
        before = id;
    }
    Some(before)
}

fn quoted(text: &str) -> String {
    shorten(Value::from(text).to_edn(), STATE_TEXT_MAX)
}

impl<'h> Subject<'h, Register> for Texts<'_, 'h> {
    fn key(&self) -> &Value {
        &self.key
    }

    fn ops(&self) -> &[Op] {
        &self.ops
    }

    fn operations(&self) -> &'h PackedOperations<'h> {
        self.operations
    }

    fn values_count(&self) -> usize {
        self.seen.len()
    }

    /// An append whose word had not been read by `end` could have been applied to any string.
    fn until(&self, end: usize) -> Vec<Op> {
        let known = |op: &Op| match op.action {
            Action::Cas(_, id) if self.seen[id as usize].end > end => {
                op.with_action(Action::Write(UNSEEN)).known_at(end)
            }
            _ => op.known_at(end),
        };
        self.ops.iter().take_while(|op| op.start() < end).map(known).collect()
    }

    fn first_broken_end(&self, _: &Prepared, options: &Options) -> Option<usize> {
        let mut ends: Vec<usize> = self.ops.iter().filter_map(Op::end).collect();
        ends.sort_unstable();
        Some(bisect_broken_end(self, &mut Register, &ends, options, Limits::of(options)))
    }

    /// Describes a long string by the write that is missing from it.
    fn named(&self, prefix: &Prepared, _: &Options) -> Option<Anomaly> {
        let read = prefix.closed.iter().max_by_key(|op| op.end())?;
        let Action::Read(text) = read.action else { return None };
        let operation = self.operation(read);
        let who = client(&operation);
        let observation = self.observation(read)?;
        let missed = self.missed(read, text);
        let why = match missed {
            Some((op, does)) => {
                let verb = if does.is_put() { "put" } else { "appended" };
                format!(
                    "although {} had already {verb} {}",
                    client(&self.operation(op)),
                    quoted(does.text())
                )
            }
            None => "which no order of the operations explains".to_owned(),
        };
        let missed = missed.map(|(op, _)| OpRef::of(&self.operation(op)));
        let ops = missed.into_iter().chain([OpRef::of(&operation)]).collect();
        let details = Value::record([("key", self.key.clone())]);
        let title = format!("{who} {observation}, {why}");
        Some(Anomaly::new(&NOT_LINEARIZABLE, title, ops).with_details(details))
    }

    fn noun(&self) -> &'static str {
        "text"
    }

    fn state_text(&self, _: &Register, state: u32) -> String {
        match state {
            UNSEEN => "a string that no client read".to_owned(),
            state => quoted(self.seen[state as usize].text),
        }
    }

    fn observation(&self, op: &Op) -> Option<String> {
        let Action::Read(text) = op.action else { return None };
        let text = self.state_text(&Register, text);
        let key = if self.key.is_nil() { "" } else { &format!(" from key {}", self.key.to_edn()) };
        Some(format!("read {text}{key}"))
    }

    fn expected(&self, action: Action) -> Value {
        let text = action.expects().and_then(|state| self.seen.get(state as usize));
        text.map_or(Value::Nil, |seen| seen.text.into())
    }
}

impl<'h> Texts<'_, 'h> {
    /// Returns the first write that a read should have observed but did not: it ended before the
    /// read began, and no `put` could have overwritten it since.
    fn missed(&self, read: &Op, text: u32) -> Option<(&Op, OnText<'_>)> {
        let mut words = BTreeSet::new();
        let (mut at, mut first) = (text, "");
        while at != INITIAL {
            first = self.seen[at as usize].word();
            words.insert(first);
            at = self.seen[at as usize].before;
        }
        let all = || self.ops.iter().zip(self.does.iter().copied());
        let end = |op: &Op| op.end().unwrap_or(usize::MAX);
        let puts = all().filter(|(op, does)| does.is_put() && Some(op.start()) < read.end());
        let mut put_ends: Vec<usize> = puts.map(|(op, _)| end(op)).collect();
        put_ends.sort_unstable_by_key(|&end| Reverse(end));
        let is_missed = |(op, does): &(&Op, OnText<'_>)| {
            let own = if does.is_put() { op.end() } else { None };
            let replaced = put_ends.iter().find(|&&end| Some(end) != own);
            let is_there = match does {
                OnText::Get(_) => true,
                OnText::Put(word) => *word == first,
                OnText::Append(word) => words.contains(word),
            };
            !is_there && end(op) < read.start() && replaced.is_none_or(|&end| end < op.start())
        };
        all().filter(is_missed).min_by_key(|(op, _)| op.end())
    }
}

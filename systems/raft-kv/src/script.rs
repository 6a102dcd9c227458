//! Recognition of lock scripts. The store has no Lua runtime, but client libraries use scripts to
//! release and extend locks: they delete the key or extend its expiry if it still holds the owner's
//! token. Such a script is recognized by its behavior rather than its text, by running it against
//! every state that its key can be in.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use sha1::{Digest, Sha1};

/// Maximum length of a script. Longer scripts are rejected.
const SCRIPT_BYTES_MAX: usize = 4 << 10;
/// Maximum nesting depth of parentheses and blocks. Deeper scripts are rejected.
const DEPTH_MAX: usize = 32;
/// Maximum number of cached scripts. At this limit the cache is cleared, and clients resend their
/// scripts.
const LOADED_MAX: usize = 64;

/// The scripts that clients have loaded, keyed by hash.
static LOADED: Mutex<BTreeMap<String, Vec<u8>>> = Mutex::new(BTreeMap::new());

/// The action that a script performs on `KEYS[1]` if its value equals `ARGV[1]`. The script returns
/// 1 if it acted and 0 otherwise, and has no other effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deed {
    /// Deletes the key.
    Release,
    /// Sets the key to expire after `ARGV[2]` milliseconds.
    Extend {
        /// Whether the time is added to the key's remaining time to live.
        adds: bool,
        /// Whether a key without an expiry is left unchanged.
        only_volatile: bool,
    },
}

/// Determines a script's action when `ARGV[3]` is `third`. Returns `None` if the script is not
/// recognized.
#[must_use]
pub fn deed(script: &[u8], third: Option<&[u8]>) -> Option<Deed> {
    let script = std::str::from_utf8(script).ok().filter(|it| it.len() <= SCRIPT_BYTES_MAX)?;
    let third = third.map_or(Some(None), |third| std::str::from_utf8(third).ok().map(Some))?;
    let tokens = tokens(script)?;
    let tried = |stored, left| Run::of(&tokens, third, State { stored, left, expiry: None });
    // A missing key, or one with a different token, must be left unchanged.
    for (stored, left) in [(None, -2), (Some(OTHER), -1), (Some(OTHER), LEFT)] {
        if tried(stored, left) != Some((Value::Number(0), State { stored, left, expiry: None })) {
            return None;
        }
    }
    let [forever, volatile] = [-1, LEFT].map(|left| tried(Some(TOKEN), left));
    let ((first, forever), (second, volatile)) = (forever?, volatile?);
    let did = |answer: &Value| *answer == Value::Number(1);
    if !did(&second) {
        return None;
    }
    if volatile.stored.is_none() {
        return (did(&first) && forever.stored.is_none()).then_some(Deed::Release);
    }
    let adds = match volatile.expiry? {
        Value::Text(time) if time == TIME => false,
        Value::Text(time) if time == SUM => true,
        _ => return None,
    };
    let only_volatile = forever.expiry.is_none();
    let is_as_told = if only_volatile {
        first == Value::Number(0)
    } else {
        did(&first) && !adds && forever.expiry == Some(Value::Text(TIME.to_owned()))
    };
    is_as_told.then_some(Deed::Extend { adds, only_volatile })
}

/// Caches a script, and returns the hash by which clients invoke it.
#[must_use]
pub fn load(script: &[u8]) -> String {
    let hash: String = Sha1::digest(script).iter().map(|byte| format!("{byte:02x}")).collect();
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    if loaded.len() >= LOADED_MAX {
        loaded.clear();
    }
    loaded.insert(hash.clone(), script.to_vec());
    hash
}

/// Returns the cached script with this hash.
#[must_use]
pub fn loaded(hash: &[u8]) -> Option<Vec<u8>> {
    let hash = String::from_utf8_lossy(hash).to_lowercase();
    LOADED.lock().unwrap_or_else(PoisonError::into_inner).get(&hash).cloned()
}

/// Placeholder values for `KEYS[1]`, `ARGV[1]` and `ARGV[2]` in a trial run. No script contains
/// them by accident.
const KEY: &str = "\u{1}key";
const TOKEN: &str = "\u{1}token";
const OTHER: &str = "\u{1}other";
const TIME: &str = "\u{1}time";
/// The key's time to live in a trial run, in milliseconds. `SUM` stands for this plus `ARGV[2]`.
const LEFT: i64 = 7_770_001;
const SUM: &str = "\u{1}sum";

/// The state of the key before or after a script runs.
#[derive(Clone, Debug, PartialEq)]
struct State {
    stored: Option<&'static str>,
    /// The remaining time to live, as `PTTL` reports it.
    left: i64,
    /// The expiry that the script set, if any.
    expiry: Option<Value>,
}

#[derive(Clone, Debug, PartialEq)]
enum Token<'a> {
    Word(&'a str),
    Text(&'a str),
    Number(i64),
    Sign(&'a str),
}

/// Tokenizes a script, skipping comments. Returns `None` if it contains an unsupported token.
fn tokens(script: &str) -> Option<Vec<Token<'_>>> {
    let (mut tokens, mut rest) = (Vec::new(), script.trim_start());
    while let Some(first) = rest.chars().next() {
        let run = |is_part: fn(char) -> bool| rest.find(|c| !is_part(c)).unwrap_or(rest.len());
        let (token, used) = match first {
            '-' if rest.starts_with("--") && !rest.starts_with("--[") => {
                rest = rest.split_once('\n').map_or("", |(_, rest)| rest).trim_start();
                continue;
            }
            '\'' | '"' => {
                let text = rest[1..].split(first).next().filter(|text| !text.contains('\\'))?;
                rest.get(text.len() + 1..)?.starts_with(first).then_some(())?;
                (Token::Text(text), text.len() + 2)
            }
            '0'..='9' => {
                let used = run(|c| c.is_ascii_alphanumeric() || c == '.');
                (Token::Number(rest[..used].parse().ok()?), used)
            }
            'a'..='z' | 'A'..='Z' | '_' => {
                let used = run(|c| c.is_ascii_alphanumeric() || c == '_');
                (Token::Word(&rest[..used]), used)
            }
            _ => {
                let signs =
                    ["==", "~=", "<=", ">=", "<", ">", "=", "(", ")", "[", "]", ",", ".", ";", "+"];
                let sign = signs.into_iter().find(|sign| rest.starts_with(sign))?;
                (Token::Sign(sign), sign.len())
            }
        };
        tokens.push(token);
        rest = rest[used..].trim_start();
    }
    Some(tokens)
}

#[derive(Clone, Debug, PartialEq)]
enum Value {
    Nil,
    Flag(bool),
    Number(i64),
    Text(String),
}

impl Value {
    const fn is_true(&self) -> bool {
        !matches!(self, Self::Nil | Self::Flag(false))
    }

    /// Returns the numeric value for comparisons. The client's time argument is assumed to be
    /// positive.
    fn number(&self) -> Option<i64> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Text(text) if [TIME, SUM].contains(&&**text) => Some(LEFT),
            _ => None,
        }
    }

    /// Returns whether two values are equal, or `None` if that depends on client data, which no
    /// trial can cover. The stored value and the token may only be compared with each other.
    fn equals(&self, other: &Self) -> Option<bool> {
        let is_data =
            |value: &Self| matches!(value, Self::Text(it) if it.starts_with('\u{1}') && it != KEY);
        let is_key = |value: &Self| matches!(value, Self::Text(it) if it == KEY);
        let are_texts = matches!((self, other), (Self::Text(_), Self::Text(_)));
        let is_known = is_data(self) == is_data(other) && is_key(self) == is_key(other);
        (!are_texts || is_known).then(|| self == other)
    }
}

/// One trial run of a script. There are no loops, so a single pass suffices: branches that are not
/// taken are parsed without effect.
struct Run<'a> {
    tokens: &'a [Token<'a>],
    at: usize,
    depth: usize,
    /// Whether the code being parsed is also executed.
    is_live: bool,
    locals: Vec<(&'a str, Value)>,
    /// The value of `ARGV[3]`.
    third: Option<&'a str>,
    state: State,
    answer: Option<Value>,
}

impl<'a> Run<'a> {
    /// Runs a script, and returns its result and the key's final state. Returns `None` if it uses
    /// an unsupported construct.
    fn of(tokens: &'a [Token<'a>], third: Option<&'a str>, state: State) -> Option<(Value, State)> {
        let mut run = Self {
            tokens,
            at: 0,
            depth: 0,
            is_live: true,
            locals: Vec::new(),
            third,
            state,
            answer: None,
        };
        run.block()?;
        (run.at == tokens.len()).then_some(())?;
        Some((run.answer.unwrap_or(Value::Nil), run.state))
    }

    fn takes(&mut self, token: &Token<'_>) -> bool {
        let is_next = self.tokens.get(self.at) == Some(token);
        self.at += usize::from(is_next);
        is_next
    }

    fn word(&mut self, word: &str) -> bool {
        self.takes(&Token::Word(word))
    }

    fn sign(&mut self, sign: &str) -> Option<()> {
        self.takes(&Token::Sign(sign)).then_some(())
    }

    fn next(&mut self) -> Option<&'a Token<'a>> {
        self.at += 1;
        self.tokens.get(self.at - 1)
    }

    /// Parses a nested construct, enforcing the depth limit.
    fn inside<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        self.depth += 1;
        let read = if self.depth <= DEPTH_MAX { read(self) } else { None };
        self.depth -= 1;
        read
    }

    /// Parses a construct, executing it only if `is_meant` is set.
    fn when<T>(&mut self, is_meant: bool, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let was_live = self.is_live;
        self.is_live &= is_meant;
        let read = read(self);
        self.is_live = was_live && self.answer.is_none();
        read
    }

    /// Parses statements up to the end of the block.
    fn block(&mut self) -> Option<()> {
        let known = self.locals.len();
        let ends = |token: &Token<'_>| {
            ["end", "else", "elseif"].into_iter().any(|word| *token == Token::Word(word))
        };
        while self.tokens.get(self.at).is_some_and(|token| !ends(token)) {
            self.statement()?;
            self.takes(&Token::Sign(";"));
        }
        self.locals.truncate(known);
        Some(())
    }

    fn statement(&mut self) -> Option<()> {
        if self.word("local") {
            let Token::Word(name) = self.next()? else { return None };
            self.sign("=")?;
            let value = self.expression()?;
            self.locals.push((name, value));
            return Some(());
        }
        if self.word("return") {
            let value = self.expression()?;
            if self.is_live {
                self.answer = Some(value);
                self.is_live = false;
            }
            return Some(());
        }
        if self.word("if") {
            return self.inside(Self::choice);
        }
        if let [Token::Word(name), Token::Sign("="), ..] = self.tokens.get(self.at..)? {
            self.at += 2;
            let value = self.expression()?;
            let local = self.locals.iter_mut().rev().find(|(known, _)| known == name)?;
            if self.is_live {
                local.1 = value;
            }
            return Some(());
        }
        matches!(self.tokens.get(self.at), Some(Token::Word("redis"))).then_some(())?;
        self.expression().map(drop)
    }

    /// Parses the rest of an `if` statement, up to its `end`.
    fn choice(&mut self) -> Option<()> {
        let mut is_chosen = false;
        loop {
            let is_true = self.when(!is_chosen, Self::expression)?.is_true();
            self.word("then").then_some(())?;
            self.when(is_true && !is_chosen, Self::block)?;
            is_chosen |= is_true;
            if !self.word("elseif") {
                break;
            }
        }
        if self.word("else") {
            self.when(!is_chosen, Self::block)?;
        }
        self.word("end").then_some(())
    }

    fn expression(&mut self) -> Option<Value> {
        self.inside(|run| {
            let mut value = run.conjunction()?;
            while run.word("or") {
                let other = run.when(!value.is_true(), Self::conjunction)?;
                value = if value.is_true() { value } else { other };
            }
            Some(value)
        })
    }

    fn conjunction(&mut self) -> Option<Value> {
        let mut value = self.comparison()?;
        while self.word("and") {
            let other = self.when(value.is_true(), Self::comparison)?;
            value = if value.is_true() { other } else { value };
        }
        Some(value)
    }

    fn comparison(&mut self) -> Option<Value> {
        let value = self.sum()?;
        for sign in ["<=", ">=", "<", ">"] {
            if self.sign(sign).is_some() {
                let order = value.number()?.cmp(&self.sum()?.number()?);
                return Some(Value::Flag(match sign {
                    "<=" => order.is_le(),
                    ">=" => order.is_ge(),
                    "<" => order.is_lt(),
                    _ => order.is_gt(),
                }));
            }
        }
        if self.sign("==").is_some() {
            return value.equals(&self.sum()?).map(Value::Flag);
        }
        if self.sign("~=").is_some() {
            return value.equals(&self.sum()?).map(|is_equal| Value::Flag(!is_equal));
        }
        Some(value)
    }

    fn sum(&mut self) -> Option<Value> {
        let value = self.operand()?;
        if self.sign("+").is_none() {
            return Some(value);
        }
        let other = self.operand()?;
        let is_time = |value: &Value| matches!(value, Value::Text(time) if time == TIME);
        let is_left = |value: &Value| matches!(value, Value::Number(_));
        let is_sum = is_time(&value) && is_left(&other) || is_left(&value) && is_time(&other);
        // Lock scripts need no other addition.
        is_sum.then(|| Value::Text(SUM.to_owned()))
    }

    fn operand(&mut self) -> Option<Value> {
        if self.word("not") {
            return self.inside(Self::operand).map(|value| Value::Flag(!value.is_true()));
        }
        match self.next()? {
            Token::Sign("(") => {
                let value = self.expression()?;
                self.sign(")").map(|()| value)
            }
            Token::Text(text) => Some(Value::Text((*text).to_owned())),
            Token::Number(number) => Some(Value::Number(*number)),
            Token::Word("nil") => Some(Value::Nil),
            Token::Word("true") => Some(Value::Flag(true)),
            Token::Word("false") => Some(Value::Flag(false)),
            Token::Word("KEYS") => self.one_of(&[Some(KEY)]),
            Token::Word("ARGV") => self.one_of(&[Some(TOKEN), Some(TIME), self.third]),
            Token::Word("redis") => self.call(),
            Token::Word("tonumber") => {
                self.sign("(")?;
                let value = self.expression()?;
                self.sign(")")?;
                value.number().map(|_| value)
            }
            Token::Word(name) => {
                let local = self.locals.iter().rev().find(|(known, _)| known == name);
                local.map(|(_, value)| value.clone())
            }
            Token::Sign(_) => None,
        }
    }

    /// Parses an index such as `[1]`, and returns that element of `texts`.
    fn one_of(&mut self, texts: &[Option<&str>]) -> Option<Value> {
        self.sign("[")?;
        let Token::Number(place) = self.next()? else { return None };
        let text = usize::try_from(place - 1).ok().and_then(|at| texts.get(at).copied().flatten());
        self.sign("]")?;
        text.map(|text| Value::Text(text.to_owned()))
    }

    /// Parses a call such as `.call('get', KEYS[1])`. The commands `del`, `pttl` and `pexpire` are
    /// also supported.
    fn call(&mut self) -> Option<Value> {
        self.sign(".")?;
        (self.word("call") || self.word("pcall")).then_some(())?;
        self.sign("(")?;
        let Value::Text(command) = self.expression()? else { return None };
        self.sign(",")?;
        let key = self.expression()?;
        (key == Value::Text(KEY.to_owned())).then_some(())?;
        let time = if self.sign(",").is_some() { Some(self.expression()?) } else { None };
        self.sign(")")?;
        let is_there = self.state.stored.is_some();
        let state = &mut self.state;
        match (command.to_lowercase().as_str(), time) {
            ("get", None) => {
                Some(state.stored.map_or(Value::Flag(false), |it| Value::Text(it.to_owned())))
            }
            ("pttl", None) => Some(Value::Number(state.left)),
            ("del" | "unlink", None) => {
                if self.is_live {
                    *state = State { stored: None, left: -2, expiry: None };
                }
                Some(Value::Number(i64::from(self.is_live && is_there)))
            }
            ("pexpire", Some(time)) => {
                if self.is_live && is_there {
                    state.expiry = Some(time);
                }
                Some(Value::Number(i64::from(self.is_live && is_there)))
            }
            _ => None,
        }
    }
}

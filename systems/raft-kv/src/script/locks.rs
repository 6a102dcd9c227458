//! Recognizes the scripts that release or extend a lock, by running them on every state that their
//! key can be in. Older members have commands for these two, so locks work during an upgrade.

use super::{Job, run};
use crate::message::Word;
use crate::store::parse_ttl_ms;
use crate::words::{Change, Expiry};

/// Longer scripts are not recognized.
const SCRIPT_BYTES_MAX: usize = 4 << 10;
/// The key, the client's token and another token in a trial.
const KEY: &[u8] = b"\x01key";
const TOKEN: &[u8] = b"\x01token";
const OTHER: &[u8] = b"\x01other";
/// `ARGV[2]` and the key's time to live in a trial, in milliseconds.
const TIME: i64 = 1_230_007;
const LEFT: i64 = 7_770_001;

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

/// What a script did in a trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    Nothing,
    Deleted,
    Expires(i64),
}

/// Runs a script on a key with this value and `PTTL`. Returns `None` unless its reply shows whether
/// it acted.
fn trial(job: Job<'_>, stored: Option<&[u8]>, left: i64) -> Option<Effect> {
    let mut effect = Some(Effect::Nothing);
    let number = |number: i64| format!(":{number}\r\n").into_bytes();
    let (reply, _) = run(job, &mut |words| {
        let is_first = effect == Some(Effect::Nothing) && words.get(1) == job.keys.first();
        let time = words.get(2).and_then(|time| String::from_utf8_lossy(time).parse().ok());
        effect = match (&*words[0].to_ascii_lowercase(), stored, time) {
            _ if !is_first => None,
            (b"get", None, _) => return b"$-1\r\n".to_vec(),
            (b"get", Some(it), _) => {
                return [format!("${}\r\n", it.len()).as_bytes(), it, b"\r\n"].concat();
            }
            (b"pttl", ..) => return number(left),
            (b"del" | b"unlink" | b"pexpire", None, _) => return number(0),
            (b"del" | b"unlink", ..) if words.len() == 2 => Some(Effect::Deleted),
            (b"pexpire", _, Some(time)) if words.len() == 3 => Some(Effect::Expires(time)),
            _ => None,
        };
        number(1)
    });
    effect.filter(|effect| reply == Ok(number((*effect != Effect::Nothing).into())))
}

/// Determines a script's action for one key and token. `other` is another client's token.
fn deed_for(source: &[u8], [key, token, other]: [&[u8]; 3], third: Option<&[u8]>) -> Option<Deed> {
    let args = [token.to_vec(), TIME.to_string().into_bytes()];
    let args: Vec<_> = args.into_iter().chain(third.map(<[u8]>::to_vec)).collect();
    let job = Job { source, keys: &[key.to_vec()], args: &args, is_third: false, is_check: false };
    for (stored, left) in [(None, -2), (Some(other), -1), (Some(other), LEFT)] {
        trial(job, stored, left).filter(|effect| *effect == Effect::Nothing)?;
    }
    let extend = |adds, only_volatile| Some(Deed::Extend { adds, only_volatile });
    match (trial(job, Some(token), -1)?, trial(job, Some(token), LEFT)?) {
        (Effect::Deleted, Effect::Deleted) => Some(Deed::Release),
        (Effect::Expires(TIME), Effect::Expires(TIME)) => extend(false, false),
        (Effect::Nothing, Effect::Expires(TIME)) => extend(false, true),
        (Effect::Nothing, Effect::Expires(sum)) if sum == TIME + LEFT => extend(true, true),
        _ => None,
    }
}

/// Determines a script's action when `ARGV[3]` is `third`. Returns `None` if the script is not
/// recognized.
#[must_use]
pub fn deed(script: &[u8], third: Option<&[u8]>) -> Option<Deed> {
    let found = deed_for(script, [KEY, TOKEN, OTHER], third)
        .filter(|_| script.len() <= SCRIPT_BYTES_MAX)?;
    // The script might treat a key or a token specially if it equals one of its string literals.
    let mut literals = script.split(|byte| b"'\"".contains(byte)).skip(1).step_by(2);
    let is_general = literals.all(|it| {
        let cases = [[it, TOKEN, OTHER], [KEY, it, OTHER], [KEY, TOKEN, it]];
        cases.into_iter().all(|case| deed_for(script, case, third) == Some(found))
    });
    is_general.then_some(found)
}

/// Returns the command that is equivalent to a run of a lock script.
pub(crate) fn as_lock_command(job: Job<'_>) -> Option<Word> {
    let ([key], [token, rest @ ..]) = (job.keys, job.args) else { return None };
    let (key, expected) = (key.clone(), token.clone());
    match deed(job.source, rest.get(1).map(Vec::as_slice))? {
        Deed::Release => Some(Word::DelIfEq { key, expected }),
        Deed::Extend { adds, only_volatile } => {
            let Expiry::After { ms, unix_ms } = parse_ttl_ms(rest.first()?).ok()? else {
                return None;
            };
            Some(Word::Change(Change::Extend { key, expected, ms, unix_ms, adds, only_volatile }))
        }
    }
}

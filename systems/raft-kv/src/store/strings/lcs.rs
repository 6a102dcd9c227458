//! `LCS`: the longest common subsequence of two strings.

use squall_wire::resp::{Reply as Resp, write_reply};

use crate::commands::Args;
use crate::operations::Reply;
use crate::store::calls::{CallResult, SYNTAX_ERROR, count_reply, is_option, parse_integer};
use crate::store::limits::Limit;
use crate::store::{Database, command_error, not_a_request_error};

/// Maximum product of the two lengths. More would stall the other clients, and is refused.
const CELLS_MAX: usize = 16 << 20;

/// Returns the runs of the subsequence from last to first: their starts in `a` and `b`, and length.
fn matching_runs(a: &[u8], b: &[u8]) -> Vec<[usize; 3]> {
    let width = b.len() + 1;
    let mut lengths = vec![0_u16; (a.len() + 1) * width];
    for i in 1..=a.len() {
        for j in 1..=b.len() {
            let at = i * width + j;
            lengths[at] = match a[i - 1] == b[j - 1] {
                true => lengths[at - width - 1] + 1,
                false => lengths[at - width].max(lengths[at - 1]),
            };
        }
    }
    let (mut runs, mut i, mut j) = (Vec::<[usize; 3]>::new(), a.len(), b.len());
    while i > 0 && j > 0 {
        if a[i - 1] == b[j - 1] {
            let length = runs.pop_if(|run| run[..2] == [i, j]).map_or(0, |run| run[2]);
            (i, j) = (i - 1, j - 1);
            runs.push([i, j, length + 1]);
        } else if lengths[(i - 1) * width + j] > lengths[i * width + j - 1] {
            i -= 1;
        } else {
            j -= 1;
        }
    }
    runs
}

/// Encodes the reply to `IDX`, whose nested map `Reply` cannot represent.
fn encode_idx_reply(
    runs: &[[usize; 3]],
    total: usize,
    with_lengths: bool,
    is_resp3: bool,
) -> Reply {
    let mut out = Vec::new();
    let mut write = |reply: Resp<'_>| write_reply(&mut out, reply, is_resp3);
    let integer = |number: usize| Resp::Integer(i64::try_from(number).unwrap_or(i64::MAX));
    [Resp::Map(2), Resp::Bulk(b"matches"), Resp::Array(runs.len())]
        .into_iter()
        .for_each(&mut write);
    for &[i, j, length] in runs {
        write(Resp::Array(2 + usize::from(with_lengths)));
        for start in [i, j] {
            [Resp::Array(2), integer(start), integer(start + length - 1)]
                .into_iter()
                .for_each(&mut write);
        }
        with_lengths.then(|| integer(length)).into_iter().for_each(&mut write);
    }
    [Resp::Bulk(b"len"), integer(total)].into_iter().for_each(write);
    Reply::from_encoded(out)
}

impl Database {
    pub(super) fn lcs(&self, _: &str, args: Args<'_>) -> CallResult {
        let [a, b, options @ .., _seed, version] = args else { return Err(not_a_request_error()) };
        let (keys, is_resp3) = ([a, b], version == b"3");
        let [Ok(a), Ok(b)] = keys.map(|key| self.string_value(key).map(Option::unwrap_or_default))
        else {
            return Err(command_error("The specified keys must contain string values"));
        };
        let (mut length_min, mut rest) = (0, options.iter());
        while let Some(option) = rest.next() {
            if is_option(option, "minmatchlen") {
                length_min =
                    parse_integer(rest.next().ok_or_else(|| command_error(SYNTAX_ERROR))?)?
                        .try_into()
                        .unwrap_or(0);
            } else if !["idx", "len", "withmatchlen"].iter().any(|known| is_option(option, known)) {
                return Err(command_error(SYNTAX_ERROR));
            }
        }
        let has = |wanted: &str| options.iter().any(|option| is_option(option, wanted));
        if has("idx") && has("len") {
            return Err(command_error(
                "If you want both the length and indexes, please just use IDX.",
            ));
        }
        if (a.len() + 1).saturating_mul(b.len() + 1) > CELLS_MAX {
            return Err(Limit::LcsOperands.error());
        }
        let [a, b] = [a, b].map(|value| value.contiguous());
        let mut runs = matching_runs(&a, &b);
        let total = runs.iter().map(|run| run[2]).sum();
        Ok(if has("idx") {
            runs.retain(|run| run[2] >= length_min);
            encode_idx_reply(&runs, total, has("withmatchlen"), is_resp3)
        } else if has("len") {
            count_reply(total)
        } else {
            Reply::Value(
                runs.iter().rev().flat_map(|&[i, _, length]| &a[i..i + length]).copied().collect(),
            )
        })
    }
}

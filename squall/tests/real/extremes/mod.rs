//! Runs every command of every system with extreme arguments drawn from a seed. The members must
//! keep serving, and must be able to restart from the resulting log.
//!
//! `SEED` selects different arguments, and `ROUNDS` multiplies the number of samples.

mod beanstalk;
mod http;
mod redis;
mod websocket;

use std::process::Command;

use squall_node::{Random, draw_key, hash_text};

use crate::members::{Cluster, round_count};
use crate::shell::SQUALL;

/// The boundary values of every integer and floating-point type, and a few ordinary numbers.
const NUMBERS: &str = "0 1 -1 2 -2 65536 2147483647 2147483648 -2147483648 4294967295 4294967296 \
    536870911 9007199254740993 4611686018427387904 -4611686018427387904 9223372036854775 \
    9223372036854775806 9223372036854775807 9223372036854775808 -9223372036854775807 \
    -9223372036854775808 -9223372036854775809 18446744073709551615 18446744073709551616 \
    1e308 -1e308 1e999 5e-324 -0 0.5";

/// A random generator of extreme arguments.
struct ExtremeArgGenerator(Random);

impl ExtremeArgGenerator {
    fn new(name: &str) -> Self {
        let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
        Self(Random::new(draw_key(seed, hash_text(name), 0, 0)))
    }

    fn choose(&mut self, words: &'static str) -> &'static str {
        self.0.pick(&words.split_whitespace().collect::<Vec<_>>()).unwrap()
    }

    fn random_number(&mut self) -> &'static str {
        self.choose(NUMBERS)
    }

    /// Returns a random JSON value, usually a number.
    fn random_json(&mut self) -> String {
        match self.0.below(12) {
            0 => format!("\"{}\"", "é".repeat(20_000)),
            1 => "[".repeat(1_000) + &"]".repeat(1_000),
            2..=4 => {
                self.choose(r#"null true "" "\u0000" "\ud83d" "-1" "a" [] {} [[0]]"#).to_owned()
            }
            _ => self.random_number().to_owned(),
        }
    }

    /// Fills a template's slots, such as `<1>`. Each of n slots gets an extreme value with
    /// probability 1/n, but at most 1/2. The others keep their default values.
    fn fill_template(&mut self, template: &str, draw: fn(&mut Self) -> String) -> String {
        let slots = template.matches('<').count().max(2) as u64;
        let mut parts = template.split('<');
        let mut filled = parts.next().unwrap().to_owned();
        for part in parts {
            let (ordinary, rest) = part.split_once('>').unwrap();
            let value = if self.0.below(slots) == 0 { draw(self) } else { ordinary.to_owned() };
            filled += &(value + rest);
        }
        filled
    }
}

/// Returns the number of samples per command.
fn sample_count(usual: u64) -> u64 {
    usual * round_count(1)
}

/// Starts all members with a 4 GB address-space limit, so that a runaway allocation kills only the
/// member.
fn start_with_memory_limit(cluster: &mut Cluster, flags: &str) {
    for at in 0..cluster.members.len() {
        let mut command = Command::new("sh");
        let line = cluster.command_line(at, flags);
        let limit = if cfg!(target_os = "linux") { "ulimit -v 4000000" } else { "true" };
        command.args(["-c", &format!("{limit}; exec \"$0\" $1"), SQUALL, &line]);
        command.current_dir(cluster.shell.path(""));
        cluster.start_logged(at, command);
    }
}

fn restart(cluster: &mut Cluster, flags: &str) {
    (0..cluster.members.len()).for_each(|at| cluster.kill(at));
    start_with_memory_limit(cluster, flags);
}

#[track_caller]
fn assert_alive(cluster: &mut Cluster, after: &str) {
    for at in 0..cluster.members.len() {
        let ended = cluster.members[at].child.as_mut().unwrap().try_wait().unwrap();
        let log = cluster.read_log(at);
        let is_well = ended.is_none() && !log.contains("panicked");
        assert!(is_well, "after {after:.500}: {ended:?}\n{log}");
    }
}

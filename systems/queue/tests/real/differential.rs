//! Differential test: beanstalkd and a queue member must give byte-identical responses to the same
//! requests.
//!
//! Job ids are mapped, ages and remaining times are masked, and the order of tube lists is ignored.

use std::env;

use squall_node::{Random, draw_key};
use squall_queue::beanstalk::Limits;

use crate::beanstalkd::Beanstalkd;
use crate::connection::Connection;
use crate::member::RunningMember;

/// Default number of request sequences. `SQUALL_SEQUENCES` overrides it.
const SEQUENCES: u64 = 60;
const REQUESTS: u64 = 40;
const CLIENTS: usize = 3;

/// The ids that the two servers assigned to each job in a sequence.
#[derive(Default)]
struct JobIds(Vec<[u64; 2]>);

#[test]
#[ignore = "needs beanstalkd"]
fn responses_match_beanstalkd() {
    let peer = Beanstalkd::start();
    let member = RunningMember::start(Limits::default());
    let count = env::var("SQUALL_SEQUENCES").ok().and_then(|it| it.parse().ok());
    for sequence in 0..count.unwrap_or(SEQUENCES) {
        let mut random = Random::new(draw_key(sequence, 0x6265_616e, 0, 0));
        let mut clients: Vec<[Connection; 2]> =
            (0..CLIENTS).map(|_| [peer.address, member.address].map(Connection::open)).collect();
        let (mut jobs, mut said) = (JobIds::default(), Vec::new());
        let tubes = ["a", "b", "c"].map(|name| format!("s{sequence}-{name}"));
        let begin = format!("watch {0}\r\nignore default\r\nuse {0}\r\n", tubes[0]);
        for client in clients.iter_mut().flatten() {
            client.send(begin.as_bytes());
            (0..3).for_each(|_| drop(client.read_reply()));
        }
        for _ in 0..REQUESTS {
            let at = usize::try_from(random.below(CLIENTS as u64)).expect("few clients");
            let request = random_request(&mut random, &tubes, jobs.0.len() as u64);
            let mut answers = [0, 1].map(|server| {
                let text = jobs.substitute_ids(&request, server);
                let mut answer = clients[at][server].call(text.as_bytes());
                if request == UNTERMINATED_BODY {
                    answer += &clients[at][server].read_reply();
                }
                answer
            });
            if let [Some(theirs), Some(ours)] = answers.each_ref().map(|it| parse_inserted_id(it)) {
                jobs.0.push([theirs, ours]);
            }
            for (server, answer) in answers.iter_mut().enumerate() {
                *answer = jobs.mask_response(answer, server, &tubes);
            }
            let [theirs, ours] = answers;
            said.push(format!("{at}: {request:?} {theirs:?}"));
            assert_eq!(ours, theirs, "sequence {sequence}:\n{}", said.join("\n"));
        }
    }
}

/// Returns a random request. A placeholder such as `#3` stands for the id of the fourth job.
fn random_request(random: &mut Random, tubes: &[String], jobs: u64) -> String {
    let job = format!("#{}", random.below(jobs + 1));
    let tube = random.pick(tubes).cloned().unwrap_or_default();
    let priority = random.below(3) * 1_000;
    let delay = if random.below(4) == 0 { 1_000 } else { 0 };
    let size = usize::try_from(random.below(5)).expect("a short body");
    let put = format!("put {priority} {delay} 100 {size}\r\n{}", "x".repeat(size));
    match random.below(32) {
        0..8 => put,
        8..14 => "reserve-with-timeout 0".to_owned(),
        14..16 => format!("delete {job}"),
        16 => format!("release {job} {priority} {delay}"),
        17 => format!("bury {job} {priority}"),
        18 => format!("touch {job}"),
        19 => format!("kick {}", random.below(4)),
        20 => format!("kick-job {job}"),
        21 => format!("reserve-job {job}"),
        22 => format!("peek {job}"),
        23 => random
            .pick(&["peek-ready", "peek-delayed", "peek-buried"])
            .copied()
            .unwrap_or("")
            .into(),
        24 => format!("use {tube}"),
        25 => format!("watch {tube}"),
        26 => format!("ignore {tube}"),
        27 => format!("stats-job {job}"),
        28 => format!("stats-tube {tube}"),
        29 => "list-tubes-watched".to_owned(),
        30 => "list-tubes".to_owned(),
        _ => MALFORMED_REQUESTS
            [usize::try_from(random.below(MALFORMED_REQUESTS.len() as u64)).expect("few")]
        .to_owned(),
    }
}

/// A job body without its terminator. The rest is parsed as a request, so there are two responses.
const UNTERMINATED_BODY: &str = "put 1 0 10 2\r\nabcdlist-tube-used";

/// Malformed and borderline requests.
const MALFORMED_REQUESTS: &[&str] = &[
    "",
    "PUT 1 0 10 3",
    "put 1 0 10",
    "put -1 0 10 1",
    "put 4294967296 0 10 1",
    UNTERMINATED_BODY,
    "put  1  0 10 1\r\na",
    "kick x",
    "kick 0 x",
    "delete x",
    "delete 1x",
    "touch 1 2",
    "reserve x",
    "reserve-with-timeout x",
    "reserve-with-timeout 99999999999999999999",
    "reserve-with-timeout",
    "peek ",
    "peek",
    "peek-readyx",
    "use -a",
    "use a b",
    "watch ä",
    "stats-tube nothing",
    "ignore nothing",
    "pause-tube nothing 1",
    "pause-tube default",
    "list-tubesx",
    "stats x",
];

fn parse_inserted_id(answer: &str) -> Option<u64> {
    answer.strip_prefix("INSERTED ")?.trim_end().parse().ok()
}

impl JobIds {
    fn substitute_ids(&self, request: &str, server: usize) -> String {
        let Some((before, rest)) = request.split_once('#') else { return format!("{request}\r\n") };
        let digits = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
        let at: usize = rest[..digits].parse().expect("a number");
        let id = self.0.get(at).map_or(u64::MAX, |ids| ids[server]);
        format!("{before}{id}{}\r\n", &rest[digits..])
    }

    /// Returns a response with the parts that legitimately differ masked out.
    fn mask_response(&self, answer: &str, server: usize, tubes: &[String]) -> String {
        let number = |word: &str| {
            let id = word.parse::<u64>().ok()?;
            Some(format!("#{}", self.0.iter().position(|ids| ids[server] == id)?))
        };
        let mut lines: Vec<String> = answer.split('\n').map(str::to_owned).collect();
        let is_listed = lines.get(2).is_some_and(|line| line.starts_with("- "));
        if is_listed {
            lines
                .retain(|line| !line.starts_with("- ") || tubes.iter().any(|it| line[2..] == **it));
            lines[1..].sort();
        }
        for line in &mut lines {
            let words: Vec<&str> = line.split(' ').collect();
            *line = match words[..] {
                [word @ ("RESERVED" | "FOUND"), id, size] => {
                    format!("{word} {} {size}", number(id).unwrap_or_default())
                }
                ["INSERTED", id] => {
                    format!("INSERTED {}", number(id.trim_end()).unwrap_or_default())
                }
                ["id:", id] => format!("id: {}", number(id).unwrap_or_default()),
                ["OK", _] => "OK".to_owned(),
                [key @ ("age:" | "time-left:" | "pause-time-left:"), _] => key.to_owned(),
                _ => continue,
            };
        }
        lines.join("\n")
    }
}

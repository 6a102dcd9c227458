//! The input of `mapreduce`, and the file server `s1` that stores it.

use serde_json::json;
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Instant, Never, Node, Random, Sender, code, mix};
use squall_stdio::Json;
use squall_workload::handler_launcher;
use squall_workload::servers::Servers;

pub(super) const SERVERS: Servers = Servers {
    count: 1,
    launch: |plan, _| {
        let stall = Duration::from_secs(plan.knobs.workload.stall.unwrap_or(STALL_SECONDS));
        handler_launcher(FileServer { seed: plan.seed, stall, idle_at: SortedMap::new(), reads: 0 })
    },
};
/// The name of the file server.
pub(super) const SERVER_NAME: &str = "s1";
/// The number of splits in a job's input.
pub(super) const SPLITS: u64 = 8;

const WORDS_PER_SPLIT: usize = 12;
const VOCABULARY: &[&str] = &[
    "anchor", "breeze", "cloud", "deck", "fog", "gale", "harbor", "mast", "rain", "sail", "tide",
    "wave",
];
/// The time that a node needs to read one split. It reads one at a time.
const READ_TIME: Duration = Duration::from_millis(100);
/// One read in this many is a straggler, which takes `--stall` seconds longer.
const STALL_ONE_IN: u64 = 20;
const STALL_SECONDS: u64 = 2;

/// Returns the words of a split.
pub(super) fn words_in_split(seed: u64, job: u64, split: u64) -> Vec<&'static str> {
    let mut random = Random::new(mix(mix(mix(seed) ^ job) ^ split));
    (0..WORDS_PER_SPLIT).filter_map(|_| random.pick(VOCABULARY).copied()).collect()
}

#[derive(Clone, Debug)]
struct FileServer {
    seed: u64,
    stall: Duration,
    /// When each node's last read will be finished.
    idle_at: SortedMap<ActorId, Instant>,
    reads: u64,
}

impl Node for FileServer {
    type Message = Json;
    /// A read is finished: its serial number, sender, job and split.
    type Timer = (u64, Sender, u64, u64);
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Message { from, body } => {
                let ("read", Some(job), Some(split)) =
                    (body.kind(), body["job"].as_u64(), body["split"].as_u64())
                else {
                    let text = "the file server supports only read with a job and a split";
                    return ctx.refuse(from, code::MALFORMED_REQUEST, text);
                };
                let idle_at = self.idle_at.entry(from.actor).or_insert(Instant(0));
                *idle_at = ctx.now().max(*idle_at) + READ_TIME;
                self.reads += 1;
                let is_stalled = mix(mix(self.seed) ^ self.reads).is_multiple_of(STALL_ONE_IN);
                let done_at = if is_stalled { *idle_at + self.stall } else { *idle_at };
                ctx.arm(done_at.since(ctx.now()), (self.reads, from, job, split));
            }
            Input::Timer((serial, from, job, split)) => {
                // As in a real shuffle, the order of the records differs between attempts.
                let mut words = words_in_split(self.seed, job, split);
                Random::new(serial).shuffle(&mut words);
                let body = json!({ "type": "read_ok", "job": job, "split": split, "words": words });
                ctx.reply(from, &Json(body));
            }
            _ => {}
        }
    }
}

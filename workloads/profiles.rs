//! The conditions under which each workload's guarantee is expected to hold. `squall hunt` varies
//! its runs only within them.

use squall_world::knobs::WorkloadKnobs;

/// The conditions for a workload, or for one of its built-in nodes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Profile {
    /// If the guarantee involves timing, it can hold only under these faults and the others of
    /// their families. Such a workload also needs a steady load, so a scheduler may not choose its
    /// requests.
    pub only_faults: Option<&'static [&'static str]>,
    /// Faults that are injected only if the user asks for them.
    pub optional_faults: &'static [&'static str],
    /// Request rates to choose from, per second.
    pub rates: &'static [u64],
    /// Lengths of the main phase to choose from, in seconds.
    pub seconds: &'static [u64],
    /// Mean intervals between faults to choose from, in ms, besides the default schedule.
    pub fault_intervals_ms: &'static [u64],
    /// Whether the guarantee is about throughput. The clients are then not varied or shrunk, and
    /// runs with faults stay at the lowest two rates.
    pub measures_throughput: bool,
    /// The function whose responses contain written values.
    pub read: &'static str,
    /// Makes the workload's clients more demanding.
    pub intensify: fn(&mut WorkloadKnobs),
    /// Makes the clients prefer values such as 0, for some of the runs.
    pub prefer_edge_values: fn(&mut WorkloadKnobs),
    /// A manual function of a key and a value, with which a tiny run makes all its requests compete
    /// for one key. Workloads of registers need none.
    pub keyed_function: Option<&'static str>,
}

const DEFAULT_PROFILE: Profile = Profile {
    only_faults: None,
    optional_faults: &[],
    rates: &[5, 20, 20, 50, 100, 400],
    seconds: &[2, 3, 5, 10, 20, 30, 60],
    fault_intervals_ms: &[100, 300, 1_000, 3_000],
    measures_throughput: false,
    read: "read",
    intensify: |_| {},
    prefer_edge_values: |_| {},
    keyed_function: None,
};

const WITH_ZEROS: Profile =
    Profile { prefer_edge_values: |knobs| knobs.zero_values = true, ..DEFAULT_PROFILE };

const CRASHES_AND_PARTITIONS: &[&str] = &["partition", "kill", "pause"];

const BALANCE: Profile = Profile {
    only_faults: Some(CRASHES_AND_PARTITIONS),
    rates: &[5, 20, 70, 130, 400],
    seconds: &[20, 40, 60],
    measures_throughput: true,
    ..DEFAULT_PROFILE
};

/// The exceptions to [`DEFAULT_PROFILE`]: a workload, optionally one of its built-in nodes, and the
/// profile.
const PROFILES: &[(&str, Option<&str>, Profile)] = &[
    ("balance", None, BALANCE),
    // This node has no limit on requests in flight, so it collapses under a lasting overload.
    ("balance", Some("retrying"), Profile { rates: &[5, 20, 70, 130], ..BALANCE }),
    ("balance", Some("fastest"), Profile { rates: &[5, 20], ..BALANCE }),
    (
        "membership",
        None,
        Profile {
            only_faults: Some(CRASHES_AND_PARTITIONS),
            rates: &[2, 5],
            seconds: &[60, 100, 300],
            fault_intervals_ms: &[12_000, 30_000, 60_000],
            ..DEFAULT_PROFILE
        },
    ),
    (
        "presence",
        None,
        Profile {
            only_faults: Some(CRASHES_AND_PARTITIONS),
            rates: &[5, 20],
            seconds: &[40, 60],
            fault_intervals_ms: &[3_000, 10_000],
            ..DEFAULT_PROFILE
        },
    ),
    ("consensus", None, Profile { keyed_function: Some("propose"), ..WITH_ZEROS }),
    ("store", None, WITH_ZEROS),
    (
        "kafka",
        None,
        Profile { read: "poll", intensify: |knobs| knobs.several_keys = true, ..DEFAULT_PROFILE },
    ),
    (
        "pn-counter",
        None,
        Profile { prefer_edge_values: |knobs| knobs.small_deltas = true, ..DEFAULT_PROFILE },
    ),
    ("txn-list-append", None, Profile { read: "txn", ..DEFAULT_PROFILE }),
    ("txn-rw-register", None, Profile { read: "txn", ..DEFAULT_PROFILE }),
    // A diary is kept in memory only.
    ("clocks", None, Profile { optional_faults: &["kill"], ..DEFAULT_PROFILE }),
    // The other nodes forward each request once, and the first does not detect a duplicate.
    ("store", Some("single"), Profile { optional_faults: &["dup"], ..DEFAULT_PROFILE }),
    // The database is kept in memory only, and does not detect a duplicate commit.
    (
        "txn-list-append",
        Some("snapshot"),
        Profile { read: "txn", optional_faults: &["kill", "dup"], ..DEFAULT_PROFILE },
    ),
    // The database is kept in memory only, and does not detect a duplicate write.
    ("store", Some("cache"), Profile { optional_faults: &["kill", "dup"], ..DEFAULT_PROFILE }),
    // The shard is kept in memory only, and its owner does not detect a duplicate write.
    ("store", Some("handover"), Profile { optional_faults: &["kill", "dup"], ..WITH_ZEROS }),
    // The write with the latest timestamp wins.
    ("store", Some("r1w1"), Profile { optional_faults: &["clock-skew"], ..DEFAULT_PROFILE }),
];

/// Returns the profile for a workload, when it runs on the built-in `node` or on a program.
#[must_use]
pub fn find_profile(workload: &str, node: Option<&str>) -> &'static Profile {
    let find = |node| PROFILES.iter().find(|it| it.0 == workload && it.1 == node);
    find(node).or_else(|| find(None)).map_or(&DEFAULT_PROFILE, |(.., profile)| profile)
}

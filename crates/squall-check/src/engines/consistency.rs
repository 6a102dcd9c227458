//! Consistency models, the anomalies that each forbids, and the models that an anomaly rules out.
//!
//! Three relations are defined as tables: a model implies weaker models, a model forbids anomalies,
//! and an anomaly implies other anomalies. [`prohibited_anomalies`], [`ruled_out`] and everything
//! else are derived from these.
//!
//! Names follow Adya's thesis (1999) and Jepsen. A history can never prove that a model is
//! satisfied, only that it is *not ruled out*.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use squall_collections::sort;

/// Maximum number of models that [`not_ruled_out`] lists. The rest are only counted.
const LISTED_MODELS_MAX: usize = 3;

/// A consistency model.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Model(u8);

/// The definition of a model.
struct ModelDefinition {
    canonical_name: &'static str,
    friendly_name: &'static str,
    /// The weaker models that this model directly implies.
    implies: &'static [&'static str],
    /// The anomalies that this model directly forbids.
    forbids: &'static [&'static str],
}

const fn define_model(
    canonical_name: &'static str,
    friendly_name: &'static str,
    implies: &'static [&'static str],
    forbids: &'static [&'static str],
) -> ModelDefinition {
    ModelDefinition { canonical_name, friendly_name, implies, forbids }
}

/// All models, stronger ones first.
#[rustfmt::skip]
const MODELS: &[ModelDefinition] = &[
    define_model("PL-SS", "strict-serializable",
        &["PL-3", "PL-SI", "linearizable", "strong-snapshot-isolation",
          "strong-session-serializable", "session-serializable"],
        &["G1", "G1c-realtime", "G2-realtime", "PL-SS-cycle-exists"]),
    define_model("strong-session-serializable", "strong-session-serializable",
        &["PL-3", "strong-session-snapshot-isolation"],
        &["G1-process", "G2-process", "strong-session-serializable-cycle-exists"]),
    define_model("session-serializable", "session-serializable", &["1SR"], &[]),
    define_model("PL-3", "serializable", &["PL-2.99", "PL-3U", "PL-SI", "view-serializable"],
        &["internal", "G1", "G2", "predicate-read-miss", "PL-3-cycle-exists"]),
    define_model("1SR", "1SR", &[], &[]),
    define_model("view-serializable", "view-serializable", &[], &[]),
    define_model("strong-snapshot-isolation", "strong-snapshot-isolation",
        &["strong-session-snapshot-isolation", "strong-PL-2"],
        &["internal", "G1-realtime", "G-nonadjacent-realtime",
          "strong-snapshot-isolation-cycle-exists"]),
    define_model("strong-session-snapshot-isolation", "strong-session-snapshot-isolation",
        &["PL-SI", "strong-session-PL-2"],
        &["internal", "G1-process", "G-nonadjacent-process",
          "strong-session-snapshot-isolation-cycle-exists"]),
    define_model("PL-SI", "snapshot-isolation",
        &["PL-FCV", "PL-MSR", "monotonic-atomic-view", "parallel-snapshot-isolation", "prefix"],
        &["internal", "G1", "G-SI", "G-nonadjacent", "PL-SI-cycle-exists"]),
    define_model("parallel-snapshot-isolation", "parallel-snapshot-isolation",
        &["causal-cerone", "update-atomic"], &["internal", "G1a"]),
    define_model("prefix", "prefix", &["causal-cerone"], &["internal", "G1a"]),
    define_model("PL-2.99", "repeatable-read", &["PL-CS", "monotonic-atomic-view"],
        &["G1", "G2-item", "lost-update", "PL-2.99-cycle-exists"]),
    define_model("PL-3U", "update-serializable", &["PL-FCV"], &["G1", "G-update"]),
    define_model("PL-FCV", "forward-consistent-view", &["PL-2+"], &["G1", "G-SIb"]),
    define_model("PL-2+", "consistent-view", &["PL-CS", "PL-2L"], &["G1", "G-single"]),
    define_model("PL-CS", "cursor-stability", &["PL-2"], &["G1", "G-cursor", "lost-update"]),
    define_model("PL-2L", "monotonic-view", &["PL-2"], &["G1", "G-monotonic"]),
    define_model("PL-MSR", "monotonic-snapshot-read", &["PL-2"], &["G1", "G-MSR"]),
    define_model("linearizable", "linearizable", &["sequential"], &[]),
    define_model("sequential", "sequential", &["causal"], &[]),
    define_model("causal", "causal", &["writes-follow-reads", "PRAM"], &[]),
    define_model("PRAM", "PRAM", &["monotonic-reads", "monotonic-writes", "read-your-writes"], &[]),
    define_model("causal-cerone", "causal-cerone", &["read-atomic"], &["internal", "G1a"]),
    define_model("update-atomic", "update-atomic", &["read-atomic"], &["lost-update"]),
    define_model("read-atomic", "read-atomic", &["monotonic-atomic-view"],
        &["internal", "G1a", "future-read"]),
    define_model("monotonic-atomic-view", "monotonic-atomic-view", &["PL-2"], &[]),
    define_model("strong-PL-2", "strong-read-committed", &["strong-session-PL-2", "strong-PL-1"],
        &["G1c-realtime", "strong-PL-2-cycle-exists"]),
    define_model("strong-session-PL-2", "strong-session-read-committed",
        &["PL-2", "strong-session-PL-1"],
        &["G1c-process", "strong-session-PL-2-cycle-exists"]),
    define_model("PL-2", "read-committed", &["PL-1"],
        &["G1", "thin-air-read", "PL-2-cycle-exists"]),
    define_model("strong-PL-1", "strong-read-uncommitted", &["strong-session-PL-1"],
        &["G0-realtime", "strong-PL-1-cycle-exists"]),
    define_model("strong-session-PL-1", "strong-session-read-uncommitted", &["PL-1"],
        &["G0-process", "strong-session-PL-1-cycle-exists"]),
    define_model("PL-1", "read-uncommitted", &[],
        &["G0", "duplicate-elements", "cyclic-versions", "PL-1-cycle-exists"]),
    define_model("writes-follow-reads", "writes-follow-reads", &[], &[]),
    define_model("monotonic-reads", "monotonic-reads", &[], &[]),
    define_model("monotonic-writes", "monotonic-writes", &[], &[]),
    define_model("read-your-writes", "read-your-writes", &[], &[]),
];

/// A phenomenon that a model forbids but no checker detects specifically.
struct UncheckedPhenomenon {
    model: &'static str,
    description: &'static str,
    /// A broader, detectable class that includes every instance of the phenomenon.
    broader_class: &'static str,
}

const fn define_unchecked(
    model: &'static str,
    description: &'static str,
    broader_class: &'static str,
) -> UncheckedPhenomenon {
    UncheckedPhenomenon { model, description, broader_class }
}

/// Models that forbid phenomena that are not detected specifically. Such a model holds if the
/// broader class is absent; otherwise the verdict is unknown.
///
/// All other models with rules are decided by [`MODELS`]. Adya (1999) defines read uncommitted,
/// read committed, consistent view, repeatable read and serializability in terms of forbidden
/// cycles. Snapshot isolation requires transaction start times, which are not recorded, but
/// suitable times exist if every cycle has two adjacent rw edges (Cerone and Gotsman, *Analysing
/// Snapshot Isolation*, 2018). The strong variants add one more kind of edge.
const UNCHECKED_PHENOMENA: &[UncheckedPhenomenon] = &[
    // A single-key cycle with one rw edge, detected only for transactions that read before writing.
    define_unchecked("PL-CS", "updates lost to a blind write (G-cursor)", "G-single"),
    // A cycle with one rw edge, from a read that follows the point at which the cycle re-enters its
    // transaction.
    define_unchecked("PL-2L", "non-monotonic reads (G-monotonic)", "G-single"),
    define_unchecked("monotonic-atomic-view", "fractured reads", "G-single"),
    define_unchecked("read-atomic", "fractured reads", "G-single"),
    define_unchecked("update-atomic", "fractured reads", "G-single"),
    // A transaction that sees a write must see all that its writer saw; a violation has one rw
    // edge.
    define_unchecked("causal-cerone", "causality violations", "G-single"),
    // According to Cerone and Gotsman, this is any cycle with one rw edge, but Jepsen's table omits
    // it.
    define_unchecked("parallel-snapshot-isolation", "causality violations", "G-single"),
    // Snapshot isolation implies these models, but they may allow anomalies that it forbids.
    define_unchecked("prefix", "long forks", "G-nonadjacent"),
    define_unchecked("PL-MSR", "non-monotonic snapshots (G-MSR)", "G-nonadjacent"),
    define_unchecked("PL-FCV", "snapshots that miss earlier commits (G-SIb)", "G-nonadjacent"),
    // Serializability, except for read-only transactions.
    define_unchecked("PL-3U", "cycles among update transactions (G-update)", "G2"),
];

/// Alternative names of models.
const ALIASES: &[(&str, &str)] =
    &[("conflict-serializable", "PL-3"), ("strong-serializable", "PL-SS")];

/// The strongest model of each family, in reporting order.
const FAMILIES: &[&str] = &[
    "PL-SS",
    "strong-session-serializable",
    "PL-3",
    "strong-snapshot-isolation",
    "PL-SI",
    "parallel-snapshot-isolation",
    "PL-2.99",
    "causal",
    "read-atomic",
    "monotonic-atomic-view",
    "PL-2",
    "PL-1",
];

/// Direct implications: the anomaly on the left implies those on the right. `G-SI` is spelled `GSI`
/// here, as it is upstream, so the two names never match.
#[rustfmt::skip]
const IMPLICATIONS: &[(&str, &[&str])] = &[
    ("G0", &["G1c", "G0-process"]),
    ("G0-process", &["G1c-process", "G0-realtime"]),
    ("G0-realtime", &["G1c-realtime"]),
    ("G1a", &["G1"]),
    ("G1b", &["G1"]),
    ("G1c", &["G1", "G1c-process"]),
    ("G1c-process", &["G1-process", "G1c-realtime"]),
    ("G1c-realtime", &["G1-realtime"]),
    ("G1", &["G1-process"]),
    ("G1-process", &["G1-realtime"]),
    ("G-single-item", &["G-single", "G-nonadjacent-item", "G-single-item-process"]),
    ("G-single-item-process",
        &["G-single-process", "G-nonadjacent-item-process", "G-single-item-realtime"]),
    ("G-single-item-realtime", &["G-single-realtime", "G-nonadjacent-item-realtime"]),
    ("G-single", &["G-nonadjacent", "GSIb", "G-single-process"]),
    ("G-single-process", &["G-nonadjacent-process", "G-single-realtime"]),
    ("G-single-realtime", &["G-nonadjacent-realtime"]),
    ("G-nonadjacent-item", &["G-nonadjacent", "G2-item", "G-nonadjacent-item-process"]),
    ("G-nonadjacent-item-process",
        &["G-nonadjacent-process", "G2-item-process", "G-nonadjacent-item-realtime"]),
    ("G-nonadjacent-item-realtime", &["G-nonadjacent-realtime", "G2-item-realtime"]),
    ("G-nonadjacent", &["G2", "G-nonadjacent-process"]),
    ("G-nonadjacent-process", &["G2-process", "G-nonadjacent-realtime"]),
    ("G-nonadjacent-realtime", &["G2-realtime"]),
    ("G2-item", &["G2", "G2-item-process"]),
    ("G2-item-process", &["G2-process", "G2-item-realtime"]),
    ("G2-item-realtime", &["G2-realtime"]),
    ("G2", &["G2-process"]),
    ("G2-process", &["G2-realtime"]),
    ("incompatible-order", &["G1a"]),
    ("dirty-update", &["G1a"]),
    ("future-read", &["G1c"]),
    ("lost-update", &["write-skew", "G2-item"]),
    ("write-skew", &["G2"]),
    ("GSIa", &["GSI"]),
    ("GSIb", &["GSI"]),
];

impl Model {
    /// Strict serializability, the default guarantee of transactional workloads.
    pub const STRICT_SERIALIZABLE: Self = Self(0);

    /// Returns all models, with stronger ones before the ones that they imply.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..).zip(MODELS).map(|(index, _)| Self(index))
    }

    /// Returns the model with this canonical or friendly name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        let name = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |alias| alias.1);
        let is_it = |model: &Self| model.canonical() == name || model.friendly() == name;
        Self::all().find(is_it)
    }

    /// Returns the name used in the tables, such as `PL-3`.
    #[must_use]
    pub fn canonical(self) -> &'static str {
        self.definition().canonical_name
    }

    /// Returns the human-readable name, such as `serializable`.
    #[must_use]
    pub fn friendly(self) -> &'static str {
        self.definition().friendly_name
    }

    /// Returns whether every history that satisfies this model also satisfies `weaker`.
    #[must_use]
    pub fn implies(self, weaker: Self) -> bool {
        ModelSet::implied_by(self).contains(weaker)
    }

    /// Returns whether this model, or one that it implies, orders operations by real time.
    #[must_use]
    pub fn needs_real_time(self) -> bool {
        let linearizable = Self::from_name("linearizable").expect("the name is in `MODELS`");
        let is_timed = |name: &&str| name.ends_with("-realtime");
        self.implies(linearizable) || prohibited_anomalies(&[self]).iter().any(is_timed)
    }

    /// Returns whether every anomaly that this model forbids can be detected.
    pub(crate) fn is_decidable(self) -> bool {
        has_rules(self) && self.unchecked_phenomenon().is_none()
    }

    fn unchecked_phenomenon(self) -> Option<&'static UncheckedPhenomenon> {
        UNCHECKED_PHENOMENA.iter().find(|row| row.model == self.canonical())
    }

    fn definition(self) -> &'static ModelDefinition {
        &MODELS[usize::from(self.0)]
    }
}

impl std::fmt::Debug for Model {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.canonical())
    }
}

/// A set of models.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct ModelSet(u64);

const _: () = assert!(MODELS.len() <= 64, "a set of models must fit in 64 bits");

impl ModelSet {
    fn contains(self, model: Model) -> bool {
        self.0 & (1 << model.0) != 0
    }

    fn insert(&mut self, model: Model) {
        self.0 |= 1 << model.0;
    }

    /// Returns `model` and all models that it implies.
    fn implied_by(model: Model) -> Self {
        static IMPLIED: LazyLock<Vec<ModelSet>> =
            LazyLock::new(|| Model::all().map(ModelSet::follow_implications).collect());
        IMPLIED[usize::from(model.0)]
    }

    fn follow_implications(model: Model) -> Self {
        let mut found = Self::default();
        let mut stack = vec![model];
        while let Some(model) = stack.pop() {
            if !found.contains(model) {
                found.insert(model);
                stack.extend(
                    model.definition().implies.iter().filter_map(|name| Model::from_name(name)),
                );
            }
        }
        found
    }

    fn iter(self) -> impl Iterator<Item = Model> {
        Model::all().filter(move |&model| self.contains(model))
    }
}

/// The models that a set of anomalies rules out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuledOut {
    /// The weakest models that are ruled out.
    pub weakest: Vec<Model>,
    /// The remaining ruled-out models, each stronger than one of the weakest.
    pub others: Vec<Model>,
}

/// Returns these anomalies and all anomalies that they imply.
#[must_use]
pub fn implied_anomalies<'n>(anomalies: impl IntoIterator<Item = &'n str>) -> BTreeSet<&'n str> {
    let mut found = BTreeSet::new();
    let mut stack: Vec<&'n str> = anomalies.into_iter().collect();
    while let Some(anomaly) = stack.pop() {
        if found.insert(anomaly) {
            let row = IMPLICATIONS.iter().find(|(name, _)| *name == anomaly);
            stack.extend(row.into_iter().flat_map(|(_, implied)| implied.iter().copied()));
        }
    }
    found
}

/// Returns the anomalies that these models prohibit: those forbidden by them or by any weaker
/// model, and any anomaly that implies one of those.
#[must_use]
pub fn prohibited_anomalies(models: &[Model]) -> BTreeSet<&'static str> {
    let weaker = models.iter().flat_map(|&model| ModelSet::implied_by(model).iter());
    let direct: BTreeSet<&str> =
        weaker.flat_map(|model| model.definition().forbids.iter().copied()).collect();
    let causes = IMPLICATIONS.iter().map(|(name, _)| *name);
    let causes =
        causes.filter(|name| implied_anomalies([*name]).iter().any(|name| direct.contains(name)));
    causes.chain(direct.iter().copied()).collect()
}

/// Returns whether the model, or a weaker one, forbids any known anomaly. Models without rules,
/// such as *causal*, cannot be checked directly.
#[must_use]
pub(crate) fn has_rules(model: Model) -> bool {
    !prohibited_anomalies(&[model]).is_empty()
}

/// Returns whether there is evidence for `model` despite these anomalies. For a model with rules,
/// none of the anomalies may hide an undetected phenomenon that it forbids. For a model without
/// rules, a stronger, decidable model must not be ruled out; real-time models count only if
/// `has_real_time`.
#[must_use]
pub fn has_evidence_for<'n>(
    model: Model,
    anomalies: impl IntoIterator<Item = &'n str>,
    has_real_time: bool,
) -> bool {
    let present = implied_anomalies(anomalies);
    if has_rules(model) {
        return possible_unchecked_phenomenon(model, present).is_none();
    }
    let impossible = violated_models(present);
    let can_tell =
        |other: Model| other.is_decidable() && (has_real_time || !other.needs_real_time());
    Model::all().any(|other| other.implies(model) && can_tell(other) && !impossible.contains(other))
}

/// Returns an undetected phenomenon that `model` forbids, and one of `anomalies` that may be an
/// instance of it.
pub(crate) fn possible_unchecked_phenomenon<'n>(
    model: Model,
    anomalies: impl IntoIterator<Item = &'n str>,
) -> Option<(&'static str, &'n str)> {
    let unchecked = model.unchecked_phenomenon()?;
    let may_be = |name: &&str| implied_anomalies([*name]).contains(unchecked.broader_class);
    anomalies.into_iter().find(may_be).map(|name| (unchecked.description, name))
}

/// Returns the closest decidable models: the weakest stronger one and the strongest weaker one.
pub(crate) fn nearest_decidable_models(model: Model) -> (Option<Model>, Option<Model>) {
    let decided = || Model::all().filter(|other| other.is_decidable());
    let stronger = decided().filter(|other| other.implies(model)).last();
    (stronger, decided().find(|other| model.implies(*other)))
}

/// Returns the models that a history with these anomalies violates.
#[must_use]
pub fn ruled_out<'n>(anomalies: impl IntoIterator<Item = &'n str>) -> RuledOut {
    let impossible = violated_models(anomalies);
    let weaker_fall = |model: &Model| {
        impossible
            .iter()
            .any(|other| other != *model && ModelSet::implied_by(*model).contains(other))
    };
    let (others, weakest) = impossible.iter().partition(weaker_fall);
    RuledOut { weakest, others }
}

/// Returns up to three of the strongest models that a history with these anomalies may still
/// satisfy, and the number omitted.
#[must_use]
pub fn not_ruled_out<'n>(anomalies: impl IntoIterator<Item = &'n str>) -> (Vec<Model>, usize) {
    let impossible = violated_models(anomalies);
    let left: Vec<Model> = Model::all().filter(|&model| !impossible.contains(model)).collect();
    let is_weaker =
        |model: &Model| left.iter().any(|other| other != model && other.implies(*model));
    let mut strongest: Vec<Model> =
        left.iter().copied().filter(|model| !is_weaker(model)).collect();
    let family = |model: &Model| FAMILIES.iter().position(|name| *name == model.canonical());
    sort::by_key(&mut strongest[..], |model| (family(model).unwrap_or(FAMILIES.len()), *model));
    let others_count = strongest.len().saturating_sub(LISTED_MODELS_MAX);
    strongest.truncate(LISTED_MODELS_MAX);
    (strongest, others_count)
}

/// Returns the models that forbid one of these anomalies or an anomaly that it implies, and all
/// stronger models.
fn violated_models<'n>(anomalies: impl IntoIterator<Item = &'n str>) -> ModelSet {
    let present = implied_anomalies(anomalies);
    let is_refuted =
        |model: Model| model.definition().forbids.iter().any(|name| present.contains(name));
    let mut impossible = ModelSet::default();
    for model in Model::all() {
        if ModelSet::implied_by(model).iter().any(is_refuted) {
            impossible.insert(model);
        }
    }
    impossible
}

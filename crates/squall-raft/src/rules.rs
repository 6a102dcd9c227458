//! The rules that make Raft safe and live. Each can be disabled to show why it is needed.
//!
//! Only the simulator's built-in nodes disable a rule. Real members have no option that does.

/// The description of a rule.
#[derive(Clone, Copy, Debug)]
pub struct RuleInfo {
    /// The rule.
    pub rule: Rule,
    /// The rule's name in commands and scripts.
    pub name: &'static str,
    /// The rule's source: R is the extended Raft paper, D the dissertation, raft-dev the mailing
    /// list on which Ongaro published a fix, and VR is Viewstamped Replication Revisited.
    pub section: &'static str,
    /// The consequence of disabling the rule.
    pub without: &'static str,
}

macro_rules! rules {
    ($($rule:ident $name:literal $section:literal $text:literal, without $without:literal;)*) => {
        /// A rule of the protocol.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Rule {
            $(#[doc = $text] $rule,)*
        }

        /// All rules that can be disabled.
        pub const RULES: &[RuleInfo] = &[$(RuleInfo {
            rule: Rule::$rule,
            name: $name,
            section: $section,
            without: $without,
        },)*];
    };
}

rules! {
    KeepVote "keep-vote" "R §5.2"
        "A vote survives a restart.",
        without "a member votes twice, so a term has two leaders";
    KeepTerm "keep-term" "R Figure 2"
        "The term survives a restart.",
        without "a term is reused, so it has two leaders";
    DurableFirst "durable-first" "D §3.8"
        "A message is sent only once the writes that it depends on are durable.",
        without "acknowledged entries are lost";
    OwnTermCommits "own-term-commits" "R §5.4.2"
        "Entries from earlier terms are committed only through an entry from the current term.",
        without "a committed entry is replaced";
    VoteForComplete "vote-for-complete" "R §5.4.1"
        "A member votes only for a candidate whose log is at least as up to date as its own.",
        without "a leader is missing committed entries";
    VoteOnce "vote-once" "R §5.2"
        "A member votes at most once per term.",
        without "a term has two leaders";
    PreVote "pre-vote" "D §9.6"
        "A member runs a pre-vote before it starts an election.",
        without "a rejoining member raises the term and deposes the leader";
    KeepLeader "keep-leader" "D §4.2.3"
        "Vote requests are rejected while the leader is healthy.",
        without "a rejoining member deposes a healthy leader";
    HeirMayStand "heir-may-stand" "D §3.10"
        "The target of a leadership transfer can get votes even though the leader is healthy.",
        without "a leadership transfer never completes";
    DrawPatience "draw-patience" "R §5.2"
        "Election timeouts are randomized.",
        without "split votes repeat forever";
    RefuseQuietly "refuse-quietly" "R §5.2"
        "Rejecting a candidate does not reset the election timer.",
        without "a candidate that cannot win keeps the others from starting an election";
    InstallFirst "install-first" "R §7"
        "A member does not start an election while it is receiving a snapshot.",
        without "a member starts an election that it cannot win";
    CountFollowers "count-followers" "D §6.2"
        "A leader that loses contact with a majority steps down.",
        without "a deposed leader keeps its clients waiting";
    FollowNewerTerm "follow-newer-term" "R §5.1"
        "A member that sees a newer term becomes a follower.",
        without "a member is locked out";
    TellOutdated "tell-outdated" "R §5.1"
        "A request with a stale term is answered with the current term.",
        without "a deposed leader keeps acting as leader";
    DropOldAnswers "drop-old-answers" "R §5.1"
        "Responses from earlier terms are ignored.",
        without "a stale vote elects a second leader";
    BeginWithNoop "begin-with-noop" "R §8"
        "A new leader appends a no-op entry, which commits all earlier entries.",
        without "entries from earlier terms stay uncommitted until the next command";
    MatchPrevious "match-previous" "R §5.3"
        "A follower appends entries only if the preceding entry matches the leader's.",
        without "two logs share an entry but differ before it";
    RemoveConflictsOnly "remove-conflicts-only" "R §5.3"
        "A follower removes an entry only if it conflicts with the leader's.",
        without "a delayed message removes entries that were acknowledged in the meantime";
    BackUpByTerm "back-up-by-term" "R §5.3"
        "A rejection reports where the conflicting term starts, so the leader can skip that term.",
        without "the leader needs one round trip per conflicting entry";
    CreditProven "credit-proven" "R §5.3"
        "A response acknowledges only the entries in its request.",
        without "a lost entry is counted as replicated";
    DropLateRefusals "drop-late-refusals" "R §5.5"
        "A rejection of entries that were already acknowledged is ignored.",
        without "the leader backtracks unnecessarily";
    RepeatLost "repeat-lost" "R §5.3"
        "Unacknowledged entries are resent.",
        without "a follower that missed a message stays behind";
    AskWhenBroken "ask-when-broken" "R §5.3"
        "A leader probes a follower as soon as their connection breaks.",
        without "a follower waits several heartbeats for its entries";
    CountOwnDurable "count-own-durable" "D §10.2.1"
        "A member counts its own vote and its own entries only once they are durable.",
        without "acknowledged entries are lost";
    CommitMatched "commit-matched" "R §5.3"
        "A follower commits only the entries that are known to match the leader's log.",
        without "a stale entry from an earlier leader is applied";
    BeatMatched "beat-matched" "R §5.3"
        "A heartbeat's commit index is capped at the follower's match index.",
        without "a stale entry from an earlier leader is applied";
    CommitAnew "commit-anew" "R Figure 2"
        "After a restart, only the entries covered by the snapshot count as committed.",
        without "an uncommitted entry is applied";
    ConfirmReads "confirm-reads" "D §6.4"
        "A leader confirms its leadership before it serves a read.",
        without "a deposed leader serves stale reads";
    ReadAfterFirst "read-after-first" "D §6.4"
        "Reads wait until the leader has committed an entry in its term.",
        without "a new leader serves stale reads";
    CountRounds "count-rounds" "D §6.4"
        "A response confirms only the reads that arrived before its request was sent.",
        without "a stale response lets a deposed leader serve a read";
    SnapshotForward "snapshot-forward" "R §7"
        "A snapshot that is older than the current state is ignored.",
        without "the state machine rolls back";
    KeepSuffix "keep-suffix" "R §7"
        "Installing a snapshot keeps the log entries that follow it.",
        without "acknowledged entries are lost";
    SnapshotFirst "snapshot-first" "D §5.1"
        "Entries are discarded only once the snapshot that covers them is durable.",
        without "both the entries and the snapshot are lost";
    MembersAtOnce "members-at-once" "R §6"
        "A membership change takes effect when it is appended, not when it is committed.",
        without "two disjoint majorities can form";
    OneChange "one-change" "D §4.1"
        "A membership change starts only after the previous one is committed.",
        without "two disjoint majorities can form";
    ChangeAfterFirst "change-after-first" "raft-dev, 2015"
        "A leader changes the membership only after it has committed an entry in its term.",
        without "two disjoint majorities can form";
    BothAgree "both-agree" "D §4.3"
        "Joint consensus requires a majority of both the old and the new voters.",
        without "two disjoint majorities can form";
    LeaveJoint "leave-joint" "D §4.3"
        "The old voters are dropped once the joint configuration is committed.",
        without "a group needs two majorities forever";
    LearnersListen "learners-listen" "D §4.2.1"
        "Learners do not count toward a majority.",
        without "acknowledged entries are lost";
    VotersAreComplete "voters-are-complete" "D §4.2.1"
        "A member becomes a voter only once it has nearly caught up.",
        without "a group stalls until the new voter has caught up";
    RemovedLeaderGoes "removed-leader-goes" "D §4.2.2"
        "A leader that has been removed from the group transfers leadership.",
        without "a removed member keeps leading the group";
    StandUntilRemoved "stand-until-removed" "D §4.2.2"
        "A removed voter may start elections until its removal is known to be committed.",
        without "no leader can be elected, because the remaining members lack the removal entry";
    HeirHasAll "heir-has-all" "D §3.10"
        "Leadership is transferred only to a member that has every entry.",
        without "the transfer target gets no votes";
    WaitForHeir "wait-for-heir" "D §3.10"
        "A leader rejects proposals during a leadership transfer.",
        without "the transfer target never catches up";
    RecoverFirst "recover-first" "VR §4.3"
        "A member that has lost its disk does not vote until it has caught up.",
        without "acknowledged entries are lost";
    Sessions "sessions" "D §6.3"
        "A retried request takes effect only once.",
        without "a retried request takes effect twice";
    SnapshotSessions "snapshot-sessions" "D §6.3"
        "A snapshot includes the client sessions.",
        without "a request retried after a snapshot takes effect twice";
}

impl Rule {
    /// Returns the rule with this name.
    #[must_use]
    pub fn find(name: &str) -> Option<Self> {
        RULES.iter().find(|known| known.name == name).map(|known| known.rule)
    }

    /// Returns whether this rule is enabled when `without` is disabled.
    #[inline]
    #[must_use]
    pub fn is_enabled(self, without: Option<Self>) -> bool {
        without != Some(self)
    }
}

//! The costs by which a story ranks its lines. `README.md` shows how they add up.
//!
//! One data dependence costs 10. The costs make a story explain the symptom. They do not find the
//! faulty line, apart from [`OWN_LINE`]; `benches/debugger` compares them with chance.

pub(super) type Cost = i32;

// The distances at which the search starts. The wrong reply is at 0.

/// Another request or reply of the counterexample.
pub(super) const OTHER_EVIDENCE: Cost = 10;
/// A statement that has replaced what such a request stored.
pub(super) const OVERWRITE: Cost = 5;
/// The decisions, changes and messages that such a request has led to.
pub(super) const EFFECT: Cost = 20;
/// The contents of a step that a fault has delayed, repeated, interrupted or caused.
pub(super) const DISTURBED: Cost = 15;
/// A learner's line that the search has not reached.
pub(super) const UNRELATED: Cost = 120;

// The lengths of the edges.

/// From a statement to a value that it has read, and to all copies of that value.
pub(super) const READ: Cost = 10;
/// Replaces [`READ`] if the value is a local variable or the result of a call.
pub(super) const LOCAL_READ: Cost = 5;
/// Each message that has carried the value. Together they cost at most [`READ`].
pub(super) const HOP: Cost = 3;
/// From a collection to one of its entries.
pub(super) const ENTRY: Cost = 5;
/// Added to [`ENTRY`] in a large collection, if the failure does not mention the entry.
pub(super) const BYSTANDER: Cost = 15;
/// From a statement to the condition that let it run.
pub(super) const GUARD: Cost = 5;
/// From a step to the statement that sent its message or scheduled its task.
pub(super) const MESSAGE: Cost = 10;
/// From a value to a condition that kept it from changing.
pub(super) const SKIP: Cost = 20;
/// From a change to a later statement that uses it.
pub(super) const READER: Cost = 30;
/// From a statement to the others of its step.
pub(super) const NEIGHBOR: Cost = 20;
/// From a value that a restart has lost to the code that should have saved or loaded it.
pub(super) const RECOVERY: Cost = 20;

// The cost of each role in `roles.rs`.

pub(super) const DECISION: Cost = 0;
pub(super) const STORE: Cost = 20;
pub(super) const COMPUTATION: Cost = 20;
pub(super) const SEND: Cost = 20;
pub(super) const CALL: Cost = 25;
pub(super) const LOOP: Cost = 80;
pub(super) const COPY: Cost = 80;
pub(super) const TRANSPORT: Cost = 150;

// Discounts.

/// A line that differs from the lesson's starter.
pub(super) const OWN_LINE: Cost = 72;
/// A statement that has computed or carried the wrong value itself.
pub(super) const CARRIER: Cost = 20;
/// An effect in the request's own step, or on the node with the wrong reply.
pub(super) const CENTRAL: Cost = 10;
/// A statement whose message was lost.
pub(super) const LOST: Cost = 20;
/// A store that has kept the old value, as `setdefault` may.
pub(super) const VAIN_STORE: Cost = 15;
/// A statement that both searches reach, less half the difference between its two distances.
pub(super) const BOTH_WAYS: Cost = 10;

// Surcharges.

/// A line of a node's first start, which is the same in every run.
pub(super) const SETUP: Cost = 30;
/// A line of a server's starter that has not carried the wrong value, such as its validation.
pub(super) const GIVEN_LINE: Cost = 25;
/// Each line that the story already shows in the same step.
pub(super) const CROWDING: Cost = 2;
/// The first line of a step that the story does not show yet.
pub(super) const NEW_STEP: Cost = 10;
/// Each other step in which the story already shows the same line.
pub(super) const REPEATED: Cost = 55;
/// Replaces [`REPEATED`] if the two executions differ in their outcome, or in having an effect.
pub(super) const CONTRASTED: Cost = 10;

// The length of a story, in estimated rows of a report.

/// Up to this length, the story takes lines that cost at most [`USUAL_MAX`].
pub(super) const USUAL_ROWS: Cost = 30;
pub(super) const USUAL_MAX: Cost = 50;
/// Up to this length, it takes those that cost at most [`IMPORTANT_MAX`]. More lines would show the
/// faulty one no more often than chance, unless they are a learner's own.
pub(super) const ROWS_MAX: Cost = 36;
pub(super) const LESSON_ROWS_MAX: Cost = 70;
pub(super) const IMPORTANT_MAX: Cost = 30;

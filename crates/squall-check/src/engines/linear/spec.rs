//! Sequential specifications of objects.

use std::hash::Hash;

use squall_history::{Process, Value};

use crate::base::anomaly::Class;

/// An operation as presented to a specification. Failed operations are never presented, because
/// they had no effect.
#[derive(Clone, Copy, Debug)]
pub struct Call<'h> {
    /// The process that invoked the operation.
    pub process: &'h Process,
    /// The function name.
    pub f: &'h str,
    /// The value of the invocation, without its key if values are keyed.
    pub argument: &'h Value,
    /// The value of the `ok` event, without its key, or `None` if the outcome is unknown.
    pub result: Option<&'h Value>,
}

impl<'h> Call<'h> {
    /// Returns the response without the echoed argument, or `None` if there is none or the outcome
    /// is unknown. The value of an `ok` event is nil, the argument, or a pair of argument and
    /// response.
    ///
    /// # Errors
    /// Returns [`OpParseError::Mismatch`] if the event echoes a different argument.
    pub fn response(&self) -> Result<Option<&'h Value>, OpParseError> {
        let says_more = |result: &&Value| !result.is_nil() && *result != self.argument;
        let Some(result) = self.result.filter(says_more) else { return Ok(None) };
        match result.as_pair() {
            Some((argument, answer)) if argument == self.argument => Ok(Some(answer)),
            _ => Err(OpParseError::Mismatch),
        }
    }
}

/// An error in parsing an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpParseError {
    /// A value has the wrong shape. The text describes the expected one.
    Shape(&'static str),
    /// The response does not match the request.
    Mismatch,
}

impl From<&'static str> for OpParseError {
    fn from(hint: &'static str) -> Self {
        Self::Shape(hint)
    }
}

/// An operation with its start and end, as passed to [`Spec::special_case`].
#[derive(Clone, Copy, Debug)]
pub struct TimedOp<'a, O> {
    /// The operation.
    pub op: &'a O,
    /// The time of the invocation. All starts and ends in a history are distinct.
    pub start: usize,
    /// The time of the completion, or `None` if the outcome is unknown.
    pub end: Option<usize>,
}

impl<O> TimedOp<'_, O> {
    /// Returns the time of the completion, or `usize::MAX` for an open operation.
    #[must_use]
    pub(crate) fn end_or_never(&self) -> usize {
        self.end.unwrap_or(usize::MAX)
    }
}

/// An operation on a string, as returned by [`Spec::on_text`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StringOp<'a> {
    /// Read this string.
    Get(&'a str),
    /// Replaced the contents with this string.
    Put(&'a str),
    /// Appended this string.
    Append(&'a str),
}

impl<'a> StringOp<'a> {
    /// Returns the string that was read, put or appended.
    #[must_use]
    pub fn text(&self) -> &'a str {
        let (Self::Get(text) | Self::Put(text) | Self::Append(text)) = self;
        text
    }

    pub(super) fn is_put(&self) -> bool {
        matches!(self, Self::Put(_))
    }
}

/// The result of [`Spec::special_case`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FastPathResult {
    /// The special case does not apply, so a search is needed.
    None,
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    Broken(Pattern),
}

/// A small set of operations that cannot be linearized together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern {
    /// The class of the anomaly.
    pub class: &'static Class,
    /// Indices of the operations, starting with the offending one.
    pub ops: Vec<usize>,
    /// A description that completes a sentence whose subject is the first operation's client.
    pub text: String,
}

/// A sequential specification: the behavior of an object as seen by a single client.
///
/// - `step` must be deterministic: equal states and operations yield equal states.
/// - Equal operations are interchangeable, so anything that distinguishes two of them (a result or,
///   for locks, the client) must be part of `Op`.
///
/// ```
/// use squall_check::linear::{Call, OpParseError, Options, Spec, check_spec};
/// use squall_check::Verdict;
/// use squall_history::jsonl;
///
/// /// A flag that is raised once.
/// struct Flag;
///
/// #[derive(Clone, PartialEq, Eq, Hash)]
/// enum Op {
///     Raise,
///     IsUp(bool),
/// }
///
/// impl Spec for Flag {
///     type State = bool;
///     type Op = Op;
///
///     fn initial(&self) -> bool {
///         false
///     }
///
///     fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
///         match (call.f, call.result) {
///             ("raise", _) => Ok(Some(Op::Raise)),
///             ("is-up", None) => Ok(None), // it can't have changed anything
///             ("is-up", Some(up)) => Ok(Some(Op::IsUp(*up == true.into()))),
///             _ => Err("a flag has raise and is-up only".into()),
///         }
///     }
///
///     fn step(&self, state: &bool, op: &Op) -> Option<bool> {
///         match op {
///             Op::Raise => Some(true),
///             Op::IsUp(up) => (state == up).then_some(*state),
///         }
///     }
///
///     fn describe_state(&self, state: &bool) -> String {
///         if *state { "up".into() } else { "down".into() }
///     }
/// }
///
/// let history = jsonl::read(br#"{"type":"invoke","process":0,"f":"raise"}
/// {"type":"ok","process":0,"f":"raise"}
/// {"type":"invoke","process":1,"f":"is-up"}
/// {"type":"ok","process":1,"f":"is-up","value":false}"#).expect("a history").history;
/// let outcome = check_spec(&Flag, &history, &Options::register());
/// assert_eq!(outcome.verdict, Verdict::Broken);
/// assert!(outcome.anomalies[0].title.ends_with("after all other operations the state is up"));
/// ```
pub trait Spec {
    /// The state of the object.
    type State: Clone + Eq + Hash;
    /// An operation: its function, its arguments and, if known, its result.
    type Op: Clone + Eq + Hash;

    /// Returns the initial state.
    fn initial(&self) -> Self::State;

    /// Parses an operation. Returns `None` if it cannot affect the verdict, such as a read without
    /// a result.
    ///
    /// # Errors
    /// Returns an error if the operation's values have the wrong shape.
    fn read(&self, call: &Call<'_>) -> Result<Option<Self::Op>, OpParseError>;

    /// Returns the state after an operation, or `None` if the operation or its result is illegal in
    /// `state`.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Returns a short description of a state.
    fn describe_state(&self, state: &Self::State) -> String;

    /// Returns whether an operation never changes the state. Such an operation is linearized as
    /// soon as it is legal, and dropped if its outcome is unknown.
    fn is_observer(&self, _op: &Self::Op) -> bool {
        false
    }

    /// Returns whether an operation is legal in every state, as is typical of one without a result.
    /// This lets the search test its legality without computing a new state.
    fn is_total(&self, _op: &Self::Op) -> bool {
        false
    }

    /// Returns whether values are always key-value pairs, with a separate object per key,
    /// regardless of [`super::Options::is_keyed`].
    fn is_keyed(&self) -> bool {
        false
    }

    /// Returns whether a client keeps its identity after a timeout, as the holder of a lock does.
    fn has_owners(&self) -> bool {
        false
    }

    /// Returns the independent parts of the object that an operation touches, or `None` for the
    /// whole object. Operations that share no part, even transitively, are checked separately.
    fn partition(&self, _op: &Self::Op) -> Option<Vec<Value>> {
        None
    }

    /// Returns whether an open operation can be dropped, because every valid order stays valid
    /// without it. `closed` holds the distinct operations that definitely took effect.
    fn is_droppable(&self, _open: &Self::Op, _closed: &[&Self::Op]) -> bool {
        false
    }

    /// Returns an operation's effect on the string, if the object is simply an initially empty
    /// string. Such histories are decided much faster if each appended word identifies its writer.
    fn on_text<'o>(&self, _op: &'o Self::Op) -> Option<StringOp<'o>> {
        None
    }

    /// Returns a short description of an operation, or an empty string to use the text from the
    /// history.
    fn describe_op(&self, _op: &Self::Op) -> String {
        String::new()
    }

    /// Returns the size of a state in bytes, for the memory budget.
    fn state_size(&self, _state: &Self::State) -> usize {
        size_of::<Self::State>()
    }

    /// Decides a part without a search, if its operations have a form that allows it. `ops` is in
    /// order of invocation.
    fn special_case(&self, _ops: &[TimedOp<'_, Self::Op>]) -> FastPathResult {
        FastPathResult::None
    }
}

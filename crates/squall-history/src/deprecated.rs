//! The former names of public methods, which released programs still use.

use crate::{
    Event, FailureField, History, LoggedOutcome, Operation, Problem, ProblemCode, Process,
    SourceMap, TimedCall, Value,
};

#[doc(hidden)]
impl History {
    #[deprecated = "use `from_calls`"]
    pub fn of_calls(calls: impl IntoIterator<Item = TimedCall>) -> Self {
        Self::from_calls(calls)
    }

    #[deprecated = "use `mark_interrupted`"]
    pub fn cut_off(&mut self) {
        self.mark_interrupted();
    }

    #[deprecated = "use `is_complete`"]
    pub fn is_whole(&self) -> bool {
        self.is_complete()
    }

    #[deprecated = "use `reindex_by_position`"]
    pub fn index_by_place(&mut self) -> Option<Problem> {
        self.reindex_by_position()
    }

    #[deprecated = "use `rename_reused_processes`"]
    pub fn renumber_reused(&mut self) {
        self.rename_reused_processes();
    }
}

#[doc(hidden)]
impl Process {
    #[deprecated = "use `from_name`"]
    pub fn of_name(text: &str) -> Self {
        Self::from_name(text)
    }

    #[deprecated = "use `from_value`"]
    pub fn of_value(value: &Value) -> Option<Self> {
        Self::from_value(value)
    }

    #[deprecated = "use `with_incarnation`"]
    pub fn life(&self, mark: char, number: u32) -> Self {
        self.with_incarnation(mark, number)
    }
}

#[doc(hidden)]
impl Event {
    #[deprecated = "use `summary`"]
    pub fn text(&self) -> String {
        self.summary()
    }
}

#[doc(hidden)]
impl LoggedOutcome {
    #[deprecated = "use `from_text`"]
    pub fn of_word(text: &str) -> Option<Self> {
        Self::from_text(text)
    }

    #[deprecated = "use `from_status`"]
    pub fn of_status(status: &Value) -> Option<Self> {
        Self::from_status(status)
    }

    #[deprecated = "use `from_field`"]
    pub fn of_field(field: &str, value: &Value) -> Option<Self> {
        Self::from_field(field, value)
    }

    #[deprecated = "use `is_status_field`"]
    pub fn is_status(field: &str) -> bool {
        Self::is_status_field(field)
    }
}

#[doc(hidden)]
impl<'e> FailureField<'e> {
    #[deprecated = "use `find`"]
    pub fn of(event: &'e Event) -> Option<Self> {
        Self::find(event)
    }

    #[deprecated = "use `contradicts_ok`"]
    pub fn contradicts(&self) -> bool {
        self.contradicts_ok()
    }
}

#[doc(hidden)]
impl SourceMap {
    #[deprecated = "use `position`"]
    pub fn of(&self, place: usize) -> Option<(usize, usize)> {
        self.position(place)
    }
}

#[doc(hidden)]
impl<'h> Operation<'h> {
    #[deprecated = "use `malformed_value_problem`"]
    pub fn misfit(&self, hint: &str) -> Problem {
        self.malformed_value_problem(hint)
    }

    #[deprecated = "use `hidden_operations_problem`"]
    pub fn left_out(&self, hint: &str) -> Problem {
        self.hidden_operations_problem(hint)
    }
}

#[doc(hidden)]
impl ProblemCode {
    #[deprecated = "use `downgrades_verdict`"]
    pub fn caps_verdict(self) -> bool {
        self.downgrades_verdict()
    }
}

#[doc(hidden)]
impl Problem {
    #[deprecated = "use `for_event`"]
    pub fn of_event(code: ProblemCode, index: u64, text: &str, hint: &str) -> Self {
        Self::for_event(code, index, text, hint)
    }
}

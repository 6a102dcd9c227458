//! Finds the argument from which a parameter has its value.

use super::expressions::{Candidate, Evaluator, Source};
use super::literals::{position, with_first};
use crate::model::flows::{Expression, SPREAD_KEYWORD, Site};
use crate::model::heap::{Datum, Key};

impl Evaluator<'_> {
    pub(super) fn lacks_argument(self, parameter: &Expression) -> bool {
        self.parameter(parameter, &[]).iter().any(|candidate| candidate.source == Source::Missing)
    }

    pub(super) fn parameter(self, parameter: &Expression, keys: &[Key]) -> Vec<Candidate> {
        let Some(callee) = self.callee else { return Source::Unknown.into() };
        if let Some(giver) = self.model.frames[callee].argument_giver
            && let Expression::Argument { index: Some(0), .. } = parameter
        {
            return self.given(giver, keys);
        }

        // The arguments are expressions of the caller, which has no parameters to resolve.
        let caller = Self { callee: None, ..self };
        let sites = self.execution.map(|execution| self.model.sites_of(execution, callee));
        let arity = self.model.function(&self.model.frames[callee]).bound;
        let argument = |site: &&Site| {
            if arity.is_some_and(|arity| !site.passes_all(arity)) {
                return Source::Unknown.into();
            }
            caller.argument(site, parameter, keys)
        };
        let found: Vec<_> = sites.iter().flatten().flat_map(argument).collect();
        if found.is_empty() { Source::Unknown.into() } else { found }
    }

    fn argument(self, site: &Site, parameter: &Expression, keys: &[Key]) -> Vec<Candidate> {
        let spread = site.keywords.get(SPREAD_KEYWORD);
        let keyword = |name: &str, rest: &[Key]| match (site.keywords.get(name), spread) {
            (Some(argument), _) => self.evaluate(argument, rest),
            (None, Some(map)) => self.evaluate(map, &[&[Key::named(name)], rest].concat()),
            (None, None) => Source::Missing.into(),
        };
        let offset = |index: usize| i64::try_from(index).unwrap_or(i64::MAX);

        match (parameter, keys.split_first()) {
            (Expression::Argument { index, name }, _) => {
                let position = index.map(|index| [&[Key::Position(offset(index))], keys].concat());
                let positional = position.map(|keys| self.item(&site.arguments, &keys));
                let named = name.as_ref().map(|name| keyword(name, keys));
                self.first_present(positional.into_iter().chain(named))
            }
            (_, None) => Source::Computed.into(),
            (Expression::Arguments(first), Some((key, _))) => {
                let index =
                    position(key, || None).map(|index| index.saturating_add(offset(*first)));
                self.item(&site.arguments, &with_first(index.map_or(Key::Any, Key::Position), keys))
            }
            (_, Some((Key::Payload, _))) => {
                spread.map_or(Source::Computed.into(), |map| self.evaluate(map, keys))
            }
            (_, Some((Key::Entry { key: Datum::String(name), .. }, rest))) => keyword(name, rest),
            _ => Source::Unknown.into(),
        }
    }
}

//! Chooses the arguments of requests, always among the values that the cluster file allows.

use serde_json::{Map, Value};
use squall_node::Random;
use squall_world::operations::ArgumentSpec;

use super::catalog::Catalog;
use super::experiments::Likeness;

/// A request that can be sent for any entity.
#[derive(Clone)]
pub(super) struct Request {
    /// An index into [`Catalog::operations`].
    pub(super) operation: usize,
    /// Its selectable arguments. A hot key has the value that it would have at the start of a run.
    pub(super) args: Map<String, Value>,
}

/// A request of a survey, after the earlier ones for the same entity.
pub(in super::super) struct Scene {
    pub(super) at_us: u64,
    pub(super) requests: Vec<Request>,
}

/// Returns the number of values that an argument can have at a time, if they can be chosen.
fn choices(spec: &ArgumentSpec) -> u64 {
    match spec {
        ArgumentSpec::OneOf(values) => values.len() as u64,
        ArgumentSpec::Range(min, max) => max.abs_diff(*min).saturating_add(1),
        ArgumentSpec::HotKey { keys, .. } => u64::from(*keys).max(1),
        _ => 0,
    }
}

/// Returns whether two requests can be given the same value of an argument.
pub(super) fn is_selectable(spec: &ArgumentSpec) -> bool {
    choices(spec) > 0
}

/// Returns the value `steps` after `value`, in a cycle, or `None` if the argument cannot have that.
pub(super) fn rotate(spec: &ArgumentSpec, value: &Value, steps: u64) -> Option<Value> {
    let advance = |position: u64| {
        (position < choices(spec)).then(|| position.wrapping_add(steps) % choices(spec))
    };
    match spec {
        ArgumentSpec::OneOf(values) => {
            let position = advance(values.iter().position(|it| it == value)? as u64)?;
            values.get(usize::try_from(position).ok()?).cloned()
        }
        ArgumentSpec::Range(min, _) => {
            let position = value.as_i64().filter(|it| it >= min)?.abs_diff(*min);
            Some(min.saturating_add_unsigned(advance(position)?).into())
        }
        ArgumentSpec::HotKey { .. } => Some((advance(value.as_u64()?.checked_sub(1)?)? + 1).into()),
        _ => None,
    }
}

fn draw_other(spec: &ArgumentSpec, value: &Value, random: &mut Random) -> Option<Value> {
    rotate(spec, value, 1 + random.below(choices(spec).saturating_sub(1)))
}

impl Catalog {
    /// Draws a request whose arguments follow those of the last `models` that have them.
    pub(super) fn draw_request(
        &self,
        operation: usize,
        models: &[Request],
        likeness: &Likeness,
        random: &mut Random,
    ) -> Request {
        let mut args = Map::new();
        let mut keys: Vec<(&ArgumentSpec, Value)> = Vec::new();
        for (name, spec) in &self.operations[operation].spec.args {
            if !is_selectable(spec) {
                continue;
            }
            let source = match likeness {
                Likeness::Swapped(first, second) if name == first => second,
                Likeness::Swapped(first, second) if name == second => first,
                _ => name,
            };
            let is_key = self.is_key(name, spec);
            let differs = match likeness {
                Likeness::SameKeys => !is_key,
                Likeness::Except(exception) => name == exception,
                Likeness::Identical | Likeness::Swapped(..) => false,
            };

            let known = models.iter().rev().find_map(|model| model.args.get(source));
            let value = match (known, keys.iter().find(|key| key.0 == spec)) {
                (Some(value), _) if differs => draw_other(spec, value, random),
                (Some(value), _) => rotate(spec, value, 0),
                // The two accounts of a transfer usually must differ.
                (None, Some((_, first))) => draw_other(spec, first, random),
                (None, None) if is_key => self.find_key(spec, models, random),
                (None, None) => None,
            };
            let Some(value) = value.or_else(|| spec.draw((name, 0), random, &|_| None)) else {
                continue;
            };
            if is_key {
                keys.push((spec, value.clone()));
            }
            args.insert(name.clone(), value);
        }
        Request { operation, args }
    }

    /// Returns a key of the same kind, which the last model has under another name.
    fn find_key(
        &self,
        spec: &ArgumentSpec,
        models: &[Request],
        random: &mut Random,
    ) -> Option<Value> {
        let model = models.last()?;
        let similar = self.operations[model.operation].spec.args.iter().filter(|it| it.1 == spec);
        let values = Vec::from_iter(similar.filter_map(|(name, _)| model.args.get(name)));
        random.pick(&values).copied().cloned()
    }

    pub(super) fn find_operation(&self, name: &str) -> Option<usize> {
        self.operations.iter().position(|operation| operation.spec.name == name)
    }

    /// Returns the operations that must precede one, in order, apart from those that `path` has.
    pub(super) fn missing_prerequisites(&self, operation: usize, path: &[Request]) -> Vec<usize> {
        let mut needed = vec![operation];
        let mut next = 0;
        while let Some(&current) = needed.get(next) {
            let names = self.operations[current].spec.prerequisites();
            for earlier in names.filter_map(|name| self.find_operation(name)) {
                if !needed.contains(&earlier) && path.iter().all(|it| it.operation != earlier) {
                    needed.push(earlier);
                }
            }
            next += 1;
        }
        needed.into_iter().skip(1).rev().collect()
    }
}

//! The fifth layer: minimal counterexamples and their explanations.

pub(crate) mod minimal;
pub mod text;

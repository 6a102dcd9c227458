//! An ordered map, an ordered set and a sort that compile to little code.
//!
//! The compiler generates and optimizes a B-tree for each type of `BTreeMap`, and a sorting
//! algorithm for each call of `sort_by`. squall has hundreds of both, and few of them are hot.
//!
//! **Internal to squall.** Its types must not appear in the public API of another crate.
//!
//! # Invariants
//!
//! - [`SortedMap`] and [`SortedSet`] iterate, compare, print and serialize exactly like `BTreeMap`
//!   and `BTreeSet`, so replacing one with the other changes no trace or file.
//! - Each method behaves like the standard library's method of the same name.

#![no_std]

extern crate alloc;

pub mod map;
#[cfg(feature = "serde")]
mod serde;
mod set;
pub mod sort;

pub use map::SortedMap;
pub use set::SortedSet;

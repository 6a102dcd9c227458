//! Tests of lines and frames: valid input is parsed, invalid input is rejected, and no input causes
//! a panic.

mod frames;
mod lines;
mod properties;
mod resp;

//! One small broken history for each checker.
//!
//! `cargo run -p squall-check --example checkers [NAME]`

#![expect(clippy::print_stdout, reason = "the examples print their findings")]

mod bank;
mod counter;
mod echo;
mod fenced;
mod fifo;
mod g_counter;
mod kafka;
mod kv;
mod list_append;
mod mutex;
mod owner_mutex;
mod reentrant;
mod register;
mod set_full;
mod unique_ids;

const EXAMPLES: &[(&str, fn())] = &[
    ("bank", bank::run),
    ("counter", counter::run),
    ("echo", echo::run),
    ("fenced", fenced::run),
    ("fifo", fifo::run),
    ("g_counter", g_counter::run),
    ("kafka", kafka::run),
    ("kv", kv::run),
    ("list_append", list_append::run),
    ("mutex", mutex::run),
    ("owner_mutex", owner_mutex::run),
    ("reentrant", reentrant::run),
    ("register", register::run),
    ("set_full", set_full::run),
    ("unique_ids", unique_ids::run),
];

fn main() {
    let wanted = std::env::args().nth(1);
    for (name, run) in
        EXAMPLES.iter().filter(|(name, _)| wanted.as_deref().is_none_or(|it| it == *name))
    {
        println!("== {name}");
        run();
    }
}

//! Tests of members with real sockets and files, each running on its own thread.

#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]
#![allow(clippy::disallowed_methods, reason = "a test waits, but not for ever")]

mod collections;
mod comparison;
mod connection;
mod grammar;
mod group;
mod redis_server;
mod scripts;
mod stream_rules;

mod backup;
mod backup_contents;
mod backup_sources;
mod batches;
mod blocking;
mod databases;
mod differential;
mod large_collections;
mod old_formats;
mod outdated_files;
mod publishing;
mod streams;

//! Arguments of `squall learn fixture`.

use std::path::PathBuf;

use clap::{Args, Subcommand, value_parser};

use super::learn::examples;

#[derive(Debug, Subcommand)]
pub enum Fixture {
    /// Write a generated dictionary in WordNet's format (Dictionary search).
    #[command(after_help = examples!("fixture dictionary words --words 1000"))]
    Dictionary(DictionaryArgs),
    /// Serve a generated web through an HTTP proxy, and observe its crawler (Thesaurus scraper).
    #[command(after_help = examples!("fixture web --crawler 127.0.0.1:4000"))]
    Web(WebArgs),
    /// Act as an application that writes a rotating log file (Log aggregator).
    #[command(
        override_usage = "squall learn fixture app [OPTIONS] [-- <COMMAND>...]",
        after_help = examples!("fixture app --host n1 --log app.log --collector 127.0.0.1:4000")
    )]
    App(AppArgs),
}

#[derive(Debug, Args)]
pub struct DictionaryArgs {
    /// Output directory.
    pub(crate) dir: PathBuf,
    /// Number of words. The checker assumes the default [default: 15000].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=2_000_000))]
    pub(crate) words: Option<u32>,
}

#[derive(Debug, Args)]
pub struct WebArgs {
    /// Address for squall's test clients.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8001")]
    pub(crate) listen: String,
    /// Address of the HTTP proxy, which serves only the generated hosts.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:3128")]
    pub(crate) proxy: String,
    /// Address of the crawler's API.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:4000")]
    pub(crate) crawler: String,
    /// Number of word pages. The checker assumes the default [default: 160].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100_000))]
    pub(crate) pages: Option<u32>,
    /// The crawl counts as finished after this long without a request.
    #[arg(long, value_name = "SECONDS", default_value = "4")]
    pub(crate) idle: u64,
}

#[derive(Debug, Args)]
pub struct AppArgs {
    /// Address for squall's test clients.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8001")]
    pub(crate) listen: String,
    /// Name of this node, under which the agent reports its lines.
    #[arg(long, value_name = "NAME")]
    pub(crate) host: String,
    /// The log file. Rotated files get a number as their suffix.
    #[arg(long, value_name = "FILE")]
    pub(crate) log: PathBuf,
    /// Address of the aggregator's search API.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) collector: String,
    /// Approximate length of a line.
    #[arg(long, value_name = "N", default_value = "60")]
    #[arg(value_parser = value_parser!(u16).range(..=16_384))]
    pub(crate) line_bytes: u16,
    /// How long the final read waits for the newest line to become searchable.
    #[arg(long, value_name = "SECONDS", default_value = "10")]
    pub(crate) patience: u64,
    /// The agent's command. It runs as a child process, whose memory is measured.
    #[arg(last = true, value_name = "COMMAND")]
    pub(crate) agent: Vec<String>,
}

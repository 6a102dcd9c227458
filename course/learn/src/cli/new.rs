//! Arguments of `squall new`.

use std::path::PathBuf;

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall new python echo
  squall new go kafka --dir my-log
  squall new python worker                a task worker for squall run queue
  squall new typescript chat-client       a client for squall run chat
  squall new cluster web                  a test of your web application
  squall new cluster web --har app.har    with requests that a browser recorded
  squall new cluster shop                 an example with its own check
  squall new cluster etcd                 a test of real servers
  squall new python adapter               a client for testing any other server";

#[derive(Debug, Args)]
pub struct NewArgs {
    /// Programming language: python, javascript, typescript, go or rust. Pass cluster instead to
    /// generate an example for squall test --cluster.
    pub(crate) language: String,
    /// Workload that the node implements, such as echo or broadcast. To generate a client instead,
    /// pass worker or chat-client (python, typescript), or adapter (python, typescript, go). The
    /// examples for cluster are etcd, redis, redis-sentinel, redis-cluster, postgres, sqlite, nats,
    /// beanstalkd, pysyncobj, http, shop, web and squall.
    #[arg(default_value = "echo")]
    pub(crate) workload: String,
    /// Output directory [default: the workload's name, or . for web].
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Draft the requests of cluster web from this HAR file, without its credentials.
    #[arg(long, value_name = "FILE")]
    pub(crate) har: Option<PathBuf>,
}

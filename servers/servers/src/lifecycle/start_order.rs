//! Decides when each node may start, and runs the health checks that others wait for.
//!
//! As in Compose, these apply only to the first start. A restart does not wait for anything.

use std::cell::Cell;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use squall_collections::SortedSet;
use squall_config::Error;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout};

use super::settings::{Condition, Healthcheck};
use crate::sessions::Connector;

/// A health check with a limit on its retries may take this long, in spite of `init_timeout`.
const HEALTH_TIME_MAX: Duration = Duration::from_secs(30 * 60);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Waiting,
    Started(Instant),
    Healthy,
    Unhealthy,
}

pub(crate) struct StartOrder {
    connector: Connector,
    stages: Rc<[Cell<Stage>]>,
    /// The conditions that must be met before the load begins, each with its node.
    goals: Vec<(usize, Condition)>,
}

impl StartOrder {
    pub(crate) fn new(connector: Connector) -> Self {
        let config = Rc::clone(&connector.config);
        let stages = config.file.nodes.iter().map(|_| Cell::default()).collect();
        let mut order = Self { connector, stages, goals: Vec::new() };
        for (index, node) in config.file.nodes.iter().enumerate() {
            order.goals.extend(order.conditions_of(index));

            // Compose ignores a failing health check unless another service depends on it.
            if !config.file.is_compose() {
                order.goals.push((index, node.lifecycle.ready_condition()));
            }
        }
        order
    }

    /// Returns the first node that can start now, given the jobs that have `finished`.
    pub(crate) fn next(&self, finished: &SortedSet<usize>) -> Option<usize> {
        (0..self.stages.len()).find(|node| {
            self.stages[*node].get() == Stage::Waiting
                && self.conditions_of(*node).iter().all(|goal| self.is_met(*goal, finished))
        })
    }

    /// Notes that a node has started, and begins its health check.
    pub(crate) fn record_start(&self, node: usize) -> Result<(), Error> {
        let Connector { config, machines, .. } = self.connector.clone();
        let started_at = Instant::now();
        self.stages[node].set(Stage::Started(started_at));

        let check = config.file.nodes[node].lifecycle.healthcheck.clone();
        let Some(check) = check.filter(|_| self.goals.contains(&(node, Condition::Healthy))) else {
            return Ok(());
        };
        let log = self.health_log(node);
        let launch = match config.file.is_compose() {
            true => self.connector.literal_launch(check.command.text.clone(), node, &log),
            false => self.connector.prepare_launch(&check.command, (node, node), &log)?,
        };

        let stages = Rc::clone(&self.stages);
        spawn_local(async move {
            let is_starting = || started_at.elapsed() < check.start_period;
            let mut failures = 0;
            while check.retries.is_none_or(|retries| failures < retries.max(1)) {
                sleep(if is_starting() { check.start_interval } else { check.interval }).await;
                if timeout(check.timeout, machines.run(node, launch.clone())).await == Ok(Ok(())) {
                    // The check connects to the node's real port. A proxy would not do, since it
                    // accepts connections before the server does.
                    machines.excuse_closed_connections(node).await;
                    return stages[node].set(Stage::Healthy);
                }
                failures += u64::from(!is_starting());
            }
            stages[node].set(Stage::Unhealthy);
        });
        Ok(())
    }

    /// Returns whether the load can begin.
    ///
    /// # Errors
    /// Describes a condition that has failed, and gives the log that explains it.
    pub(crate) fn is_complete(
        &self,
        finished: &SortedSet<usize>,
    ) -> Result<bool, (Error, PathBuf)> {
        let Connector { config, machines, .. } = &self.connector;
        let limit = Duration::from_millis(config.plan.knobs.clients.init_timeout_ms.unwrap_or(0));

        let open = Vec::from_iter(self.goals.iter().filter(|goal| !self.is_met(**goal, finished)));
        for &&(index, condition) in &open {
            let node = &config.file.nodes[index];
            let check =
                node.lifecycle.healthcheck.as_ref().filter(|_| condition == Condition::Healthy);
            let late = format!("within {} s (--init-timeout)", limit.as_secs_f64());
            let problem = match (self.stages[index].get(), check) {
                (Stage::Started(at), Some(Healthcheck { retries: Some(_), .. }))
                    if at.elapsed() < HEALTH_TIME_MAX =>
                {
                    continue;
                }
                (Stage::Started(at), _) if at.elapsed() < limit => continue,
                (Stage::Waiting, _) => continue,
                (Stage::Unhealthy, _) => "is unhealthy: its health check has failed".to_owned(),
                (_, Some(_)) => format!("did not pass its health check {late}"),
                (_, None) => format!("did not finish its job {late}"),
            };

            let has_output = self.health_log(index).metadata().is_ok_and(|it| it.len() > 0);
            let is_restarting = self.connector.restarts.has_restarted(index);
            let log = match has_output && !is_restarting {
                true => self.health_log(index),
                false => machines.nodes()[index].log.clone(),
            };
            let line = check.map_or(node.line, |check| check.command.line);
            return Err((Error { line, text: format!("{} {problem}", node.machine.name) }, log));
        }
        Ok(open.is_empty())
    }

    /// Describes the first unmet condition of a node that has started.
    pub(crate) fn describe_wait(&self, finished: &SortedSet<usize>) -> Option<String> {
        let (node, condition) = self.goals.iter().copied().find(|goal| {
            self.stages[goal.0].get() != Stage::Waiting && !self.is_met(*goal, finished)
        })?;
        let goal = if condition == Condition::Healthy { "pass its health check" } else { "finish" };
        Some(format!("{} to {goal}", self.connector.config.file.nodes[node].machine.name))
    }

    fn conditions_of(&self, node: usize) -> Vec<(usize, Condition)> {
        let nodes = &self.connector.config.file.nodes;
        let mut conditions = Vec::new();
        for dependency in &nodes[node].lifecycle.dependencies {
            for &other in &dependency.nodes {
                let default = nodes[other].lifecycle.ready_condition();
                conditions.push((other, dependency.condition.unwrap_or(default)));
            }
        }
        conditions
    }

    fn is_met(&self, (node, condition): (usize, Condition), finished: &SortedSet<usize>) -> bool {
        match condition {
            Condition::Started => self.stages[node].get() != Stage::Waiting,
            Condition::Healthy => self.stages[node].get() == Stage::Healthy,
            Condition::Completed => finished.contains(&node),
        }
    }

    fn health_log(&self, node: usize) -> PathBuf {
        let config = &self.connector.config;
        config.health_log(&config.file.nodes[node].machine.name)
    }
}

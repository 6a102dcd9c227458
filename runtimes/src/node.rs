//! The files for Node.js.

use crate::File;

/// The loader, with the hooks and the shims of nodes and servers.
pub const LOADER: &[File] = &embed!["node":
    "hooks/checkpoints.cjs",
    "hooks/debugger.cjs",
    "hooks/file_jobs.cjs",
    "hooks/native_writes.cjs",
    "hooks/syncs.cjs",
    "hooks/virtual_syncs.cjs",
    "launcher/shared_state.cjs",
    "patches.cjs",
    "preload.cjs",
    "self_test.cjs",
    "service/async_files.cjs",
    "service/channel.cjs",
    "service/data_directory.cjs",
    "service/directories.cjs",
    "service/dns.cjs",
    "service/errors.cjs",
    "service/escapes.cjs",
    "service/file_times.cjs",
    "service/files.cjs",
    "service/handle.cjs",
    "service/http.cjs",
    "service/index.cjs",
    "service/loop.cjs",
    "service/machine.cjs",
    "service/reloading.cjs",
    "service/reuse.cjs",
    "service/runtime.cjs",
    "service/tcp.cjs",
    "service/udp.cjs",
    "shim/channel.cjs",
    "shim/clocks.cjs",
    "shim/escapes.cjs",
    "shim/index.cjs",
    "shim/loop_clock.cjs",
    "shim/measurements.cjs",
    "shim/randomness.cjs",
    "shim/scheduler.cjs",
    "shim/streams.cjs",
    "shim/timers.cjs",
];

/// The recorder, which is unpacked next to the loader.
pub const RECORDER: &[File] = &embed!["node":
    "recorder/getters.cjs",
    "recorder/index.cjs",
    "recorder/libraries.cjs",
    "recorder/loading.cjs",
    "recorder/originals.cjs",
    "recorder/rewriter/accesses.cjs",
    "recorder/rewriter/bindings.cjs",
    "recorder/rewriter/builtins.cjs",
    "recorder/rewriter/calls.cjs",
    "recorder/rewriter/edits.cjs",
    "recorder/rewriter/expressions.cjs",
    "recorder/rewriter/flows.cjs",
    "recorder/rewriter/index.cjs",
    "recorder/rewriter/mapping.cjs",
    "recorder/rewriter/names.cjs",
    "recorder/rewriter/outline.cjs",
    "recorder/rewriter/scopes.cjs",
    "recorder/rewriter/sites.cjs",
    "recorder/rewriter/statements.cjs",
    "recorder/rewriter/survey.cjs",
    "recorder/rewriter/syntax.cjs",
    "recorder/rewriter/transfers.cjs",
    "recorder/routes.cjs",
    "recorder/runtime/checks.cjs",
    "recorder/runtime/events.cjs",
    "recorder/runtime/exceptions.cjs",
    "recorder/runtime/frames.cjs",
    "recorder/runtime/heap.cjs",
    "recorder/runtime/index.cjs",
    "recorder/runtime/modules.cjs",
    "recorder/runtime/mutators.cjs",
    "recorder/runtime/outcomes.cjs",
    "recorder/runtime/parsing.cjs",
    "recorder/runtime/promises.cjs",
    "recorder/runtime/tasks.cjs",
    "recorder/runtime/values.cjs",
    "recorder/servers.cjs",
    "recorder/stacks.cjs",
];

/// The launcher, beginning with its main file.
pub const LAUNCHER: &[File] = &embed!["node/launcher":
    "context_server.cjs",
    "shared_state.cjs",
];

/// The hook that logs a command's callbacks.
pub const CALLBACK_LOG: &str = include_str!("../node/commands/preload.cjs");

/// The text that an experiment adds to a source file.
pub const EXPERIMENT_SITES: &str = include_str!("../node/experiments/sites.cjs");

//! The files for Python.

use crate::File;

/// The loader of nodes and servers, with the shims and the hooks.
pub const LOADER: &[File] = &embed!["python":
    "sitecustomize.py",
    "squall_hooks/__init__.py",
    "squall_hooks/checkpoints.py",
    "squall_hooks/debugger.py",
    "squall_hooks/native_writes.py",
    "squall_hooks/preemption.py",
    "squall_hooks/syncs.py",
    "squall_self_test.py",
    "squall_service/__init__.py",
    "squall_service/addresses.py",
    "squall_service/channel.py",
    "squall_service/clocks.py",
    "squall_service/descriptors.py",
    "squall_service/escapes.py",
    "squall_service/extensions.py",
    "squall_service/file_objects.py",
    "squall_service/files.py",
    "squall_service/identities.py",
    "squall_service/libraries.py",
    "squall_service/options.py",
    "squall_service/pipes.py",
    "squall_service/polling.py",
    "squall_service/process.py",
    "squall_service/real_sockets.py",
    "squall_service/sockets.py",
    "squall_service/stand_in_loop.py",
    "squall_service/threads.py",
    "squall_service/turns.py",
    "squall_shim/__init__.py",
    "squall_shim/arguments.py",
    "squall_shim/builtin.py",
    "squall_shim/channel.py",
    "squall_shim/clocks.py",
    "squall_shim/dates.py",
    "squall_shim/debugger.py",
    "squall_shim/escapes.py",
    "squall_shim/randomness.py",
    "squall_shim/scheduler.py",
    "squall_shim/streams.py",
    "squall_shim/threads.py",
    "squall_shim/virtual_syncs.py",
];

/// The hooks' copies of some modules of the shim, because importing its package loads all of it.
pub const SHARED_MODULES: &[File] = &[
    ("squall_hooks/builtin.py", include_str!("../python/squall_shim/builtin.py")),
    ("squall_hooks/virtual_syncs.py", include_str!("../python/squall_shim/virtual_syncs.py")),
];

/// The recorder, which is unpacked next to the loader.
pub const RECORDER: &[File] = &embed!["python":
    "squall_recorder/__init__.py",
    "squall_recorder/accesses.py",
    "squall_recorder/bytecode.py",
    "squall_recorder/calls.py",
    "squall_recorder/cells.py",
    "squall_recorder/contexts.py",
    "squall_recorder/effects.py",
    "squall_recorder/errors.py",
    "squall_recorder/expressions.py",
    "squall_recorder/files.py",
    "squall_recorder/flows.py",
    "squall_recorder/forms.py",
    "squall_recorder/frames.py",
    "squall_recorder/handoffs.py",
    "squall_recorder/heap.py",
    "squall_recorder/names.py",
    "squall_recorder/output.py",
    "squall_recorder/parses.py",
    "squall_recorder/paths.py",
    "squall_recorder/probes.py",
    "squall_recorder/scopes.py",
    "squall_recorder/servers.py",
    "squall_recorder/shapes.py",
    "squall_recorder/sources.py",
    "squall_recorder/stack.py",
    "squall_recorder/streams.py",
    "squall_recorder/tokens.py",
    "squall_recorder/tracer.py",
    "squall_recorder/values.py",
];

/// The launcher of nodes, beginning with its main file, and the template of servers.
pub const LAUNCHER: &[File] = &embed!["python/launcher":
    "fork_server.py",
    "server_template.py",
    "squall_coverage.py",
    "squall_forks.py",
    "squall_imports.py",
    "squall_reuse.py",
];

/// The module that makes `breakpoint()` use the terminal, since stdin carries messages.
pub const BREAKPOINT: &str = include_str!("../python/squall_breakpoint.py");

/// The loader of commands, under both names by which Python may import it.
pub const COMMAND_LOADER: &[File] = &[
    ("encodings.py", include_str!("../python/commands/loader.py")),
    ("sitecustomize.py", include_str!("../python/commands/loader.py")),
];

/// The hooks that delay a command's threads, which are unpacked next to its loader.
pub const SWITCHES: &[File] = &embed!["python/commands":
    "squall_switches/__init__.py",
    "squall_switches/bytecode.py",
    "squall_switches/generators.py",
    "squall_switches/interval.py",
    "squall_switches/monitoring.py",
    "squall_switches/places.py",
    "squall_switches/simulator.py",
    "squall_switches/tracing.py",
];

/// The text that an experiment adds to a source file.
pub const EXPERIMENT_SITES: &str = include_str!("../python/experiments/sites.py");

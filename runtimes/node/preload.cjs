// Loads the parts that `loader.rs` asks for. NODE_OPTIONS runs this file before the program.
"use strict";

const parts = (process.env.SQUALL_PARTS ?? "").split(" ");
const isVirtual = parts.includes("shim") || process.env.SQUALL_TURNS === "1";

// Each part wraps the functions of the earlier ones, so saved runs depend on this order.
if (parts.includes("debugger")) require("./hooks/debugger.cjs").install(parts.includes("shim"));
if (isVirtual) require("./hooks/virtual_syncs.cjs").install();
const syncLog = parts.includes("course-hooks") && process.env.SQUALL_SYNC_LOG;
if (syncLog || parts.includes("file-hooks")) require("./hooks/write_file.cjs").install();
if (syncLog) require("./hooks/syncs.cjs").install(syncLog);
if (parts.includes("file-hooks")) require("./hooks/checkpoints.cjs").install();
if (parts.includes("shim")) require("./shim/index.cjs");
if (parts.includes("service")) require("./service/index.cjs");
// npm has no shim. It passes the channel and the settings on to the server that it starts.
const isScriptRunner = parts.includes("service") && !(Symbol.for("squall.service") in globalThis);
if (parts.includes("recorder") && !isScriptRunner) require("./recorder/index.cjs");
require("node:module").syncBuiltinESMExports();

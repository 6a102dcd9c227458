// Installs the hooks that squall has asked for.
"use strict";

const { SQUALL_SYNC_LOG: log, SQUALL_FAST_CLOCK: setting } = process.env;

if (log) require("./syncs.cjs").install(log);
if (setting) {
  const space = setting.indexOf(" ");
  require("./clock.cjs").install(Number(setting.slice(0, space)), setting.slice(space + 1));
}
require("node:module").syncBuiltinESMExports();

// Stores one value, in the place that its argument names. Only a file should survive a kill.
import diagnostics from "node:diagnostics_channel";
import fs from "node:fs";
import http from "node:http";

import cache from "cache";
import modern from "modern/index.mjs";

const file = `${process.env.DATA_DIR}/value`;
const channel = diagnostics.channel("value");
const workers = () => process.getBuiltinModule("node:worker_threads");

const inObject = (find) => ({
  get: () => find().kept,
  set: (value) => Object.defineProperty(find(), "kept", { value, writable: true }),
});
const PLACES = {
  file: {
    get: () => fs.existsSync(file) && fs.readFileSync(file, "utf8"),
    set: (value) => fs.writeFileSync(file, value),
  },
  global: inObject(() => globalThis),
  prototype: inObject(() => Map.prototype),
  library: inObject(() => cache),
  closure: { get: () => cache.get(0), set: (value) => cache.set(0, value) },
  module: { get: () => modern.get(0), set: (value) => modern.set(0, value) },
  builtin: inObject(() => fs.promises.constants),
  "lazy-global": inObject(() => TextDecoderStream.prototype),
  process: inObject(() => process.versions),
  environment: {
    get: () => process.env.KEPT,
    set: (value) => Object.assign(process.env, { KEPT: value }),
  },
  channel: inObject(() => channel),
  "worker-data": {
    get: () => workers().getEnvironmentData(0),
    set: (value) => workers().setEnvironmentData(0, value),
  },
};

const place = PLACES[process.argv[2]];
const server = http.createServer((request, response) => {
  if (request.method === "PUT") place.set(request.url.slice(1));
  // A reused process gives each evaluation of a module another URL.
  const isReused = import.meta.url.includes("#");
  response.end(JSON.stringify({ value: place.get() || "", reused: isReused }));
});
server.listen(Number(process.env.PORT), process.env.HOST);

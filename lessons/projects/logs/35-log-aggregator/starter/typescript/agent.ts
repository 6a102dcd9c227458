// Starts the agent, which ships one host's log to the collector.

import { hostname } from "node:os";
import { Client } from "./client.ts";
import { ship } from "./shipper.ts";

const LOG_FILE = process.env.LOG_FILE ?? "app.log";
const COLLECTOR = process.env.COLLECTOR ?? "127.0.0.1:4000";
// The collector keeps one position for each name, so every agent needs its own.
const HOST_NAME = process.env.HOST_NAME ?? hostname();

console.log(`shipping ${LOG_FILE} to ${COLLECTOR} as ${HOST_NAME}`);
await ship(LOG_FILE, new Client(COLLECTOR, HOST_NAME));

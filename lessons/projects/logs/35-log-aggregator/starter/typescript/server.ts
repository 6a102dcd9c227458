// Starts the collector.

import { createApp } from "./api.ts";
import { Archive } from "./archive.ts";
import { Store } from "./store.ts";
import { SyslogServer } from "./syslog_server.ts";

const HOST = process.env.HOST ?? "127.0.0.1";
const PORT = Number(process.env.PORT ?? 4000);
const SYSLOG_PORT = process.env.SYSLOG_PORT; // For UDP and TCP. Without it, syslog is off.
const DATA_DIR = process.env.DATA_DIR ?? "data";
const SEGMENT_BYTES = Number(process.env.SEGMENT_BYTES ?? 1024 * 1024);
// The defaults are those of `squall run files`.
const S3_URL = process.env.S3_URL ?? "http://127.0.0.1:9000";
const S3_BUCKET = process.env.S3_BUCKET ?? "logs";
const S3_ACCESS_KEY = process.env.S3_ACCESS_KEY ?? "squall";
const S3_SECRET_KEY = process.env.S3_SECRET_KEY ?? "squall-secret";

const archive = new Archive(S3_URL, S3_BUCKET, S3_ACCESS_KEY, S3_SECRET_KEY);
const store = new Store(DATA_DIR, archive, SEGMENT_BYTES);
if (SYSLOG_PORT) await new SyslogServer(store).listen(HOST, Number(SYSLOG_PORT));
const server = createApp(store).listen(PORT, HOST, (error) => {
  if (error) throw error;
  console.log(`listening on ${HOST}:${PORT}`);
});
// By default, Node closes idle connections after 5 s, possibly just as a client reuses one.
server.keepAliveTimeout = 75_000;
await store.uploadForever();

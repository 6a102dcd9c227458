// Starts the queue's HTTP server.

import { createApp } from "./api.ts";
import { TaskQueue } from "./task_queue.ts";

const HOST = process.env.HOST ?? "127.0.0.1";
const PORT = Number(process.env.PORT ?? 3000);

const server = createApp(new TaskQueue()).listen(PORT, HOST, (error) => {
  if (error) throw error;
  console.log(`listening on ${HOST}:${PORT}`);
});
// By default, Node closes idle connections after 5 s, possibly just as a client reuses one.
server.keepAliveTimeout = 75_000;

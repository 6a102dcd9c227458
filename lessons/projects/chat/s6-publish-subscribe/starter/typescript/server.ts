// The chat server: reads frames from each WebSocket and passes them to their handlers.

import { createServer } from "node:http";
import { WebSocketServer } from "ws";
import { Connection, MAX_FRAME_BYTES } from "./connection.ts";
import { dispatch, type Handler } from "./frame.ts";
import * as handlers from "./handlers.ts";
import * as members from "./members.ts";
import { createApp } from "./routes.ts";

const HOST = process.env.HOST ?? "127.0.0.1";
const PORT = Number(process.env.PORT ?? 8080);

const HANDLERS: Record<string, Handler> = {
  hello: members.hello,
  ping: members.ping,
  presence: members.presence,
  leave: members.leave,
  typing: members.ignore,
  join: handlers.join,
  message: handlers.post,
  history: handlers.history,
};

function serve(connection: Connection): void {
  members.connected(connection);
  connection.onFrame((text) => {
    dispatch(HANDLERS, connection, text);
  });
  connection.onClose(() => {
    members.disconnected(connection);
  });
}

const server = createServer(createApp());
const sockets = new WebSocketServer({ server, path: "/ws", maxPayload: MAX_FRAME_BYTES });
sockets.on("connection", (socket) => serve(new Connection(socket)));
server.listen(PORT, HOST, () => console.log(`listening on http://${HOST}:${PORT}`));

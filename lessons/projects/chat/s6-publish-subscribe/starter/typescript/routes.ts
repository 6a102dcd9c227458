// The plain HTTP routes: the chat page and a status report.

import express, { type Express } from "express";
import { rooms } from "./room.ts";

export function createApp(): Express {
  const app = express();
  app.get("/status", (_request, response) => {
    const report = [...rooms.values()].map((room) => ({
      room: room.name,
      messages: room.messages.length,
      subscribers: room.subscribers.size,
    }));
    response.json({ status: "ok", rooms: report });
  });
  app.use(express.static("page"));
  app.use((_request, response) => {
    response.status(404).json({ error: "Not found" });
  });
  return app;
}

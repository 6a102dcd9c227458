// Settings from the environment. Without any, the server runs as a cluster of one.

export const HOST = process.env.HOST ?? "127.0.0.1";
export const PORT = Number(process.env.PORT ?? 3001);
export const DATA_DIR = process.env.DATA_DIR ?? "data";
export const NODE_ID = process.env.NODE_ID ?? "n1";

// The address of every node by name, including this one: "n1=host:port,n2=host:port".
export const MEMBERS = new Map(
  (process.env.MEMBERS ?? `${NODE_ID}=${HOST}:${PORT}`)
    .split(",")
    .map((member) => member.split("=") as [string, string]),
);

// Durations are in milliseconds. Several heartbeats must fit into the shortest election timeout.
export const HEARTBEAT_INTERVAL = 100;
export const ELECTION_TIMEOUT_MIN = 400;
export const ELECTION_TIMEOUT_MAX = 800;
export const RPC_TIMEOUT = 500;

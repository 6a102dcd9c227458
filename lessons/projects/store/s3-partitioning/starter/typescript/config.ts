// Settings from the environment. The defaults describe a cluster of one server.

export const HOST = process.env.HOST ?? "127.0.0.1";
export const PORT = Number(process.env.PORT ?? 4000);
export const DATA_DIR = process.env.DATA_DIR ?? "data";
export const NODE_ID = process.env.NODE_ID ?? "n1";

// The address of every server, including this one, written as n1=HOST:PORT,n2=HOST:PORT.
const members = process.env.MEMBERS ?? `${NODE_ID}=${HOST}:${PORT}`;
export const MEMBERS = new Map(members.split(",").map((it) => it.split("=") as [string, string]));
export const PEERS = [...MEMBERS.keys()].filter((name) => name !== NODE_ID);
export const MAJORITY = Math.floor(MEMBERS.size / 2) + 1;

export function log(text: string): void {
  console.log(`${NODE_ID}: ${text}`);
}

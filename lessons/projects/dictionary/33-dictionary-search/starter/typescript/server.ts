// Loads this server's shards, and starts its HTTP server.

import { createApp } from "./api.ts";
import { Index, IndexFull } from "./index.ts";
import { Peers } from "./peers.ts";
import { replicasOf, SHARD_COUNT, shardOf } from "./placement.ts";
import { readSenses } from "./wordnet.ts";

const HOST = process.env.HOST ?? "127.0.0.1";
const PORT = Number(process.env.PORT ?? 4000);
const NAME = process.env.NAME ?? "n1";
const MEMBERS = process.env.MEMBERS ?? `${NAME}=${HOST}:${PORT}`; // NAME=HOST:PORT,…
const WORDNET_DIR = process.env.WORDNET_DIR ?? "/usr/share/wordnet";
const MAX_WORDS = Number(process.env.MAX_WORDS ?? 9000); // Stands in for the server's memory.

async function loadIndex(servers: string[]): Promise<Index> {
  const all = [...Array(SHARD_COUNT).keys()];
  const shards = all.filter((shard) => replicasOf(shard, servers).includes(NAME));
  const index = new Index(shards, MAX_WORDS);
  for await (const [word, definition] of readSenses(WORDNET_DIR)) {
    const shard = shardOf(word);
    if (shards.includes(shard)) index.add(shard, word, definition);
  }
  index.sort();
  console.log(`loaded ${index.wordCount} words in shards [${shards.join(", ")}]`);
  return index;
}

function exit(message: string): never {
  console.error(message);
  process.exit(1);
}

const addresses = new Map(
  MEMBERS.split(",").map((member) => member.split("=") as [string, string]),
);
if (!addresses.has(NAME)) exit(`MEMBERS does not list this server, ${NAME}`);
if (!Number.isInteger(MAX_WORDS)) exit("MAX_WORDS must be an integer");

// Load before listening, so that no request ever sees half of a shard.
const index = await loadIndex([...addresses.keys()].sort()).catch((error) => {
  if (error instanceof IndexFull) exit(error.message);
  if (error.syscall) exit(`cannot read the dictionary in WORDNET_DIR: ${error.message}`);
  throw error;
});
const server = createApp(index, new Peers(NAME, addresses, index)).listen(PORT, HOST, (error) => {
  if (error) throw error;
  console.log(`listening on ${HOST}:${PORT}`);
});
// By default, Node closes idle connections after 5 s, possibly just as a client reuses one.
server.keepAliveTimeout = 75_000;

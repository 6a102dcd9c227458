// An application on Node.js. Its arguments and tags are those of spec.py.

const fs = require("node:fs");
const http = require("node:http");
const timers = require("node:timers/promises");

const [role, cacheAddress, databaseAddress, back] = process.argv.slice(2);
const design = JSON.parse(fs.readFileSync("design.json", "utf8"))[role];
const PORT = 8000;
const WORKER_TAG = "zqz";

/** @type {(name: string) => any} Loads a library, whose types need not be installed. */
const load = (name) => require(name);

// Either client sends the commands of all requests on one connection.
const cacheUrl = `redis://${cacheAddress}`;
const usesNodeRedis = design.server.endsWith("_redis");
const store = usesNodeRedis
  ? load("redis").createClient({ url: cacheUrl })
  : new (load("ioredis"))(cacheUrl);
const database = new (load("pg").Pool)({
  connectionString: `postgresql://postgres@${databaseAddress}/postgres`,
  max: design.pool,
});
const agent = new http.Agent({ keepAlive: true, maxSockets: design.pool });

/** @type {Promise<unknown>} */
let lastHolder = Promise.resolve();

/** @param {string} tag */
function pause(tag) {
  return 1 + ((Buffer.from(tag).reduce((sum, byte) => sum + byte, 0) * 7) % 9);
}

/** @type {Record<string, (tag: string) => Promise<unknown>>} */
const steps = {
  cache: (tag) => store.set("item", tag),
  pipeline: (tag) => store.multi().set("item", tag).set("copy", tag).exec(),
  query: (tag) => database.query("SELECT id FROM item WHERE note <> $1", [tag]),
  async transaction(tag) {
    const client = await database.connect();
    try {
      await client.query("BEGIN");
      await client.query("UPDATE item SET note = $1 WHERE id = 1", [tag]);
      await steps.sleep(tag);
      const select = () => client.query("SELECT id FROM item WHERE note = $1", [tag]);
      await Promise.all([select(), select()]);
      await client.query("COMMIT");
    } finally {
      client.release();
    }
  },
  sleep: (tag) => timers.setTimeout(pause(tag)),
  locked(tag) {
    const result = lastHolder.then(async () => {
      await steps.cache(tag);
      await steps.cache(tag);
    });
    lastHolder = result.catch(() => {});
    return result;
  },
  async parallel(tag) {
    const later = async () => {
      await steps.sleep(tag);
      await steps.cache(tag);
    };
    await Promise.all([steps.cache(tag), later()]);
  },
  offload: (tag) =>
    new Promise((resolve) => {
      setTimeout(() => steps.cache(tag).then(resolve), pause(tag));
    }),
  async detach(tag) {
    setTimeout(() => steps.cache(tag), pause(tag));
  },
  async relay(tag) {
    const url = `http://${back}/a/${tag}`;
    if (usesNodeRedis) return (await fetch(url, { method: "POST" })).text();
    return new Promise((resolve) => {
      http
        .request(url, { method: "POST", agent }, (reply) => reply.resume().on("end", resolve))
        .end();
    });
  },
};

/**
 * @param {string} path
 * @returns {[string[], string]} The steps and the tag.
 */
function parse(path) {
  const [, route, number] = path.split("/");
  const letters = number.replace(/\d/g, (digit) => String.fromCharCode(97 + Number(digit)));
  return [design.routes[route], letters === number ? number : `zq${letters}`];
}

/** @param {string} path */
async function handle(path) {
  const [names, tag] = parse(path);
  for (const name of names) await steps[name](tag);
}

/** @param {string} path */
async function cleanUp(path) {
  if (design.cleans_up) await steps.cache(parse(path)[1]);
}

/** @type {Record<string, () => unknown>} */
const servers = {
  express() {
    const app = load("express")();
    /** @type {(request: any, response: any) => Promise<void>} */
    const view = async (request, response) => {
      await handle(request.path);
      response.json({});
      await cleanUp(request.path);
    };
    app.post("/:route/:number", view).listen(PORT);
  },
  fastify() {
    /** @type {(request: any) => Promise<object>} */
    const view = async (request) => {
      await handle(request.url);
      return {};
    };
    load("fastify")().post("/*", view).listen({ host: "0.0.0.0", port: PORT });
  },
  chains() {
    const server = http.createServer((request, response) => {
      const [names, tag] = parse(request.url ?? "");
      /** @type {Promise<unknown>} */
      let chain = Promise.resolve();
      for (const name of names) chain = chain.then(() => steps[name](tag));
      chain.then(() => response.end("{}"));
    });
    server.listen(PORT);
  },
};

async function work() {
  while (design.has_worker) {
    await timers.setTimeout(13);
    await steps.locked(WORKER_TAG);
    if (design.has_database) await steps.query(WORKER_TAG);
  }
}

async function main() {
  if (usesNodeRedis) await store.connect();
  await store.ping();
  servers[design.server.split("_")[0]]();
  await work();
}

main();

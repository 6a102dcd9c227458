// Stores each user's preferences in a JSON file. Usage: app.js IP PORT DIRECTORY.

const fs = require("node:fs/promises");
const http = require("node:http");
const path = require("node:path");
const { text } = require("node:stream/consumers");

const DEFAULTS = { theme: "light", fontSize: 14 };

const [ip, port, directory] = process.argv.slice(2);

/** @param {string} file */
async function load(file) {
  try {
    return JSON.parse(await fs.readFile(file, "utf8"));
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code === "ENOENT") return DEFAULTS;
    throw error;
  }
}

/**
 * Replaces the file atomically and durably.
 * @param {string} file
 * @param {object} preferences
 */
async function save(file, preferences) {
  const temporary = `${file}.${crypto.randomUUID()}.tmp`;
  await fs.writeFile(temporary, JSON.stringify(preferences), { flush: true });
  await fs.rename(temporary, file);

  await using parent = await fs.open(directory);
  await parent.sync();
}

/**
 * @param {http.IncomingMessage} request
 * @returns {Promise<[number, object]>} the status and the body
 */
async function route(request) {
  const user = request.url?.match(/^\/users\/(\d+)\/preferences$/)?.[1];
  if (!user) return [404, { error: "unknown path" }];
  const file = path.join(directory, `${user}.json`);
  if (request.method === "GET") return [200, await load(file)];

  const preferences = { ...DEFAULTS, ...JSON.parse(await text(request)) };
  await save(file, preferences);
  return [200, preferences];
}

const server = http.createServer(async (request, response) => {
  try {
    const [status, body] = await route(request);
    response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
  } catch (error) {
    console.error(error);
    response.writeHead(500).end();
  }
});
server.listen(Number(port), ip);

// A warehouse that ships orders from its stock, in SQLite. Usage: app.js IP PORT DIRECTORY.

const http = require("node:http");
const path = require("node:path");
const { DatabaseSync } = require("node:sqlite");
const { text } = require("node:stream/consumers");

const [ip, port, directory] = process.argv.slice(2);
const db = new DatabaseSync(path.join(directory, "warehouse.db"));
// The checkpoint syncs any commit that the previous process left unsynced.
db.exec(`
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = FULL;
  CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, stock INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS shipments (id TEXT PRIMARY KEY, item INTEGER, quantity INTEGER);
  INSERT OR IGNORE INTO items VALUES (1, 10000), (2, 10000), (3, 10000);
  PRAGMA wal_checkpoint(TRUNCATE);
`);

const findShipment = db.prepare("SELECT 1 FROM shipments WHERE id = ?");
const addShipment = db.prepare("INSERT INTO shipments VALUES (?, ?, ?)");
const takeStock = db.prepare("UPDATE items SET stock = stock - ? WHERE id = ? AND stock >= ?");
const findItem = db.prepare(`
  SELECT stock, (SELECT total(quantity) FROM shipments WHERE item = items.id) AS shipped
  FROM items WHERE id = ?
`);

/**
 * Ships an order once. Returns false if the stock is too low.
 * @param {number} item
 * @param {{ order: string, quantity: number }} shipment
 */
function ship(item, { order, quantity }) {
  if (findShipment.get(order)) return true;
  if (takeStock.run(quantity, item, quantity).changes === 0) return false;
  addShipment.run(order, item, quantity);
  return true;
}

/**
 * @param {http.IncomingMessage} request
 * @returns {Promise<[number, object]>} the status and the body
 */
async function route(request) {
  const item = Number(request.url?.split("/")[2]);
  if (request.method === "GET") {
    const row = findItem.get(item);
    return row ? [200, row] : [404, { error: "unknown item" }];
  }

  const shipment = JSON.parse(await text(request));
  return ship(item, shipment) ? [201, {}] : [409, { error: "out of stock" }];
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

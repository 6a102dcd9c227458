// From a step in the story of simulated servers to the application's line.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { assertAccessible, close, open, scratch, skip, squall } from "./squall.js";

const CLUSTER = `
check = "! grep -om1 request-1 $SQUALL_HISTORY"
nodes.db = { peer_port = 8000, run = "exec python3 -S wallets.py" }
nodes.app = { port = 8000, run = "exec python3 -S wallets.py {db.ip}" }
operations.deposit.args = { request = "unique" }
http.deposit = { ask = "POST /{request}", 200 = {} }
`;
const FLAGS = "--clock virtual --seed 1 --nemesis none --time-limit 1 --rate 2 --recovery 0";

after(close);

test("a call between servers leads to its line in an exported page", { skip }, async (t) => {
  const source = new URL("../../squall/tests/real/servers/wallets.py", import.meta.url);
  // An export has only the lines around those of its steps.
  const text = readFileSync(source, "utf8").replace(/GET \/balance.*/, "$&  # <img src=x>");
  writeFileSync(join(scratch, "wallets.py"), text);
  writeFileSync(join(scratch, "cluster.toml"), CLUSTER);
  squall("test", "--cluster", "cluster.toml", ...FLAGS.split(" "));
  squall("view", "--out", "run.html");

  const page = await open(t, `file://${scratch}/run.html`, {}, "#diagram .step-place");
  await page
    .locator("#diagram li", { hasText: "GET /balance" })
    .locator(".step-place")
    .first()
    .click();
  assert.match(await page.textContent(".listing .is-selected"), /balance/);
  assert.match(await page.textContent(".listing"), /<img src=x>/);
  await assertAccessible(page, "#viewer");

  await page.keyboard.press("ArrowRight");
  assert.match(await page.textContent(".step-caption"), /PUT/);
  assert.deepEqual(page.troubles, []);
});

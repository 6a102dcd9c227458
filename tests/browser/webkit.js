// Drives WebKitGTK through WebDriver, with the part of Puppeteer's interface that the scripted
// learner uses. Puppeteer does not support WebKit, and Playwright needs a patched one.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createHome, waitUntil } from './course.js';
import { findProgram } from './squall.js';

const ELEMENT_KEY = 'element-6066-11e4-a52e-4f735466cecf';
const KEYS = { Control: '\uE009', Enter: '\uE006' };

/** Opens a window on a virtual display, until the test ends.
 * @param {Record<string, string>} variables Additions to the browser's environment. */
export async function openWebKit(t, { width, height }, timeoutMs, variables = {}) {
  const cleanUps = [];
  t.after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  function start(program, args, options) {
    assert.ok(findProgram(null, [program]), `${program} is not installed; see README.md`);
    const child = spawn(program, args, options);
    const exited = once(child, 'exit');
    cleanUps.push(() => child.kill() && exited);
    return child;
  }

  const screen = ['-displayfd', '1', '-nolisten', 'tcp', '-screen', '0', `${width}x${height}x24`];
  const server = start('Xvfb', screen, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [display] = await once(server.stdout, 'data', { signal: AbortSignal.timeout(timeoutMs) });

  const port = await findFreePort();
  const env = { PATH: process.env.PATH, HOME: createHome(), DISPLAY: `:${Number(display)}` };
  Object.assign(env, variables);
  // Without a GPU, compositing would take most of the time.
  env.WEBKIT_DISABLE_COMPOSITING_MODE = '1';
  start('WebKitWebDriver', ['--host=127.0.0.1', `--port=${port}`], { env, stdio: 'ignore' });
  const driver = `http://127.0.0.1:${port}`;
  await waitUntil(() => send('GET', `${driver}/status`).catch(() => null), timeoutMs);

  const capabilities = { alwaysMatch: { timeouts: { script: timeoutMs } } };
  const { sessionId } = await send('POST', `${driver}/session`, { capabilities });
  const session = `${driver}/session/${sessionId}`;
  // After a crash, the session no longer exists.
  cleanUps.push(() => send('DELETE', session).catch(() => {}));
  await send('POST', `${session}/window/rect`, { width, height });
  return new Page(session, timeoutMs);
}

/** The driver cannot choose a port itself. */
async function findFreePort() {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

async function send(method, url, body) {
  const response = await fetch(url, { method, body: JSON.stringify(body) });
  const { value } = await response.json();
  assert.ok(response.ok, `${url}: ${value?.error}: ${value?.message}`);
  return value;
}

class Page {
  /** WebDriver has no events, so these are read from the page before a reload. */
  requests = [];
  errors = [];
  keyboard = {
    down: (key) => this.#sendKey(key, ['keyDown']),
    up: (key) => this.#sendKey(key, ['keyUp']),
    press: (key) => this.#sendKey(key, ['keyDown', 'keyUp']),
  };
  #session;
  #timeoutMs;

  constructor(session, timeoutMs) {
    this.#session = session;
    this.#timeoutMs = timeoutMs;
  }

  async goto(url) {
    await this.#post('url', { url });
    await this.evaluate(collectErrors);
  }

  async reload() {
    const listRequests = () => performance.getEntriesByType('resource').map(({ name }) => name);
    this.requests.push(...(await this.evaluate(listRequests)));
    this.errors.push(...(await this.evaluate(() => window.errors)));
    await this.#post('refresh');
    await this.evaluate(collectErrors);
  }

  evaluate(action, ...args) {
    return this.#post('execute/sync', { script: `return (${action})(...arguments)`, args });
  }

  async $(selector, { visible = false } = {}) {
    const [, css, text = ''] = selector.match(/^(.*?)(?:::-p-text\((.*)\))?$/);
    const found = await this.evaluate(findElement, css, text, visible);
    if (!found) return null;
    return {
      click: () => this.#post(`element/${found[ELEMENT_KEY]}/click`),
      evaluate: (action, ...args) => this.evaluate(action, found, ...args),
    };
  }

  async $eval(selector, action, ...args) {
    return (await this.$(selector)).evaluate(action, ...args);
  }

  waitForSelector(selector, options) {
    return waitUntil(() => this.$(selector, options), this.#timeoutMs, selector);
  }

  waitForFunction(condition, _options, ...args) {
    return waitUntil(() => this.evaluate(condition, ...args), this.#timeoutMs, args.join(' '));
  }

  #sendKey(key, types) {
    const actions = types.map((type) => ({ type, value: KEYS[key] ?? key }));
    return this.#post('actions', { actions: [{ type: 'key', id: 'keyboard', actions }] });
  }

  #post(path, body = {}) {
    return send('POST', `${this.#session}/${path}`, body);
  }
}

/** Runs in the page. */
function collectErrors() {
  window.errors = [];
  addEventListener('error', ({ message }) => window.errors.push(message));
  addEventListener('unhandledrejection', ({ reason }) => window.errors.push(String(reason)));
}

/** Runs in the page. */
function findElement(selector, text, mustBeVisible) {
  return [...document.querySelectorAll(selector)].find(
    (it) => it.textContent.includes(text) && (!mustBeVisible || it.checkVisibility()),
  );
}

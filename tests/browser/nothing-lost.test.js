// The cluster page and the chat page lose nothing, and claim only what they have checked.

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { close, doors, open, scratch, serve, skip } from './squall.js';

const LAPTOP = { viewport: { width: 1280, height: 800 } };
const shots = skip ? '' : mkdtempSync(join(tmpdir(), 'squall-shots-'));
if (!skip) console.log(`screenshots are in ${shots}`);
after(close);

const shot = (page, name) => page.screenshot({ path: join(shots, `${name}.png`) });
const clock = async (page) => Number.parseFloat(await page.textContent('#now'));
const headline = (page, look, text) =>
  page.locator(`#verdict.${look} strong`, { hasText: text }).waitFor({ timeout: 60_000 });
const event = (page, text) => page.locator('#events li', { hasText: text }).first();

/** Types commands, and waits until each is accepted. */
async function say(page, ...commands) {
  for (const words of commands) {
    await page.fill('#words', words);
    await page.press('#words', 'Enter');
    await page.waitForFunction(() => document.querySelector('#words').value === '');
  }
}

/** Lets a second of a simulation pass. */
async function waitASecond(page) {
  await say(page, 'wait 1 s');
  await page.waitForSelector('[data-do=play][aria-label=Play]');
}

/** Starts real members with a new data directory, and opens their cluster page. */
async function run(t, system, ...flags) {
  const data = mkdtempSync(join(scratch, system));
  const address = await serve(t, `run ${system} --port 0 --no-open`, '--data', data, ...flags);
  return open(t, address, LAPTOP, '#verdict strong');
}

/** Opens a simulation in which n2 was killed after one of two seconds. */
async function playWithKill(t, store) {
  const flags = ['lin-kv', '--impl', 'raft', '--seed', '1', '--store', store];
  const address = await serve(t, 'play', ...flags);
  const page = await open(t, address, LAPTOP);
  await waitASecond(page);
  await say(page, 'kill n2');
  await waitASecond(page);
  return { address, page };
}

const savedFaults = (store) =>
  JSON.parse(readFileSync(join(scratch, store, 'latest/plan.json'), 'utf8')).events.length;

test('a new tab resumes a play, and its Finish saves the actions', { skip }, async (t) => {
  const { address } = await playWithKill(t, 'new-tab');
  const tab = await open(t, address, LAPTOP);
  await event(tab, 'n2 was killed').waitFor();
  await tab.click('[data-act=finish]');
  await headline(tab, 'ok', 'All guarantees held');
  assert.equal(savedFaults('new-tab'), 1);
  assert.deepEqual(tab.troubles, []);
});

test('a rewound play keeps its actions, and shows that moment', { skip }, async (t) => {
  const { page } = await playWithKill(t, 'rewound');
  const end = await clock(page);
  await say(page, 'back 2 s');
  assert.ok(Math.abs((await clock(page)) - end + 2) < 0.02, `${end} → ${await clock(page)}`);

  const questions = [];
  page.on('dialog', (question) => {
    questions.push(question.message());
    return question.dismiss();
  });
  await page.fill('#words', 'pause n1');
  await page.press('#words', 'Enter');
  await page.waitForSelector('#answer >> text=Nothing was changed');
  assert.match(questions.join(), /undoes this later action:\s+kill n2/);

  await page.click('[data-act=finish]');
  await headline(page, 'ok', 'All guarantees held');
  assert.equal(savedFaults('rewound'), 1);
  assert.ok(await page.isDisabled('[data-act=heal]'));
  await shot(page, 'play-finished');

  await page.fill('#slider', '500000');
  assert.equal(await page.textContent('#verdict strong'), 'No violations so far');
  assert.ok(await page.isDisabled('[data-act=finish]'));
  assert.deepEqual(page.troubles, []);
});

/** Sends a request from the form, and waits for its result. */
async function ask(page, verb, [key, value], result) {
  await page.fill('#ask [name=key]', key);
  await page.fill('#ask [name=value]', value);
  await page.click(`#verbs [value=${verb}]`);
  await page.locator('#ask output', { hasText: result }).waitFor();
}

const tableRow = (page, key) =>
  page.locator('#values tr', { has: page.getByRole('rowheader', { name: key, exact: true }) });

test('the store writes and shows exactly the text in the form', { skip }, async (t) => {
  const page = await run(t, 'store');
  await page.locator('.node text.role', { hasText: 'leads 4 of 12 groups' }).nth(2).waitFor();
  for (const [key, value, shown = value] of [
    ['my key', '007'],
    ['"quoted"', 'say "hi" at n2'],
    ['größe 😀', '9007199254740993'],
    ['at', '', '""'],
  ]) {
    await ask(page, 'set', [key, value], `You wrote ${key} = ${shown} at n1.`);
    await ask(page, 'get', [key, ''], `You read ${key} = ${shown} at n1.`);
    const newest = tableRow(page, key).locator('td').first();
    assert.equal(await newest.textContent(), shown);
    assert.ok(await newest.evaluate((cell) => cell.scrollWidth <= cell.clientWidth), shown);
  }
  await ask(page, 'get', ['my', ''], 'You read my = nothing');
  assert.deepEqual(page.troubles, []);
  await shot(page, 'store');
});

test('a simulation writes to a key with a space', { skip }, async (t) => {
  const page = await open(t, await serve(t, 'play', 'lin-kv', '--rate', '0'), LAPTOP);
  await ask(page, 'write', ['my key', '007'], 'Waiting');
  await waitASecond(page);
  await event(page, 'You wrote my key = 007').waitFor();
});

test('a message for the room "my room" does not go to "my"', { skip }, async (t) => {
  const page = await run(t, 'chat');
  await event(page, 'leads in term').waitFor();
  await ask(page, 'say', ['my room', 'hello'], 'Invalid room name');
  await ask(page, 'history', ['my', ''], 'You found nothing in my');
  await shot(page, 'chat-cluster');
});

test('Finish waits for tasks, and a rewound queue shows that moment', { skip }, async (t) => {
  const page = await run(t, 'queue');
  const count = (state, text) => page.locator(`#tasks .${state} dd`, { hasText: text }).waitFor();
  await headline(page, 'unchecked', 'Nothing has been checked yet');
  await page.locator('#tasks li').nth(2).waitFor();
  await say(page, 'kill worker-1', 'kill worker-2', 'pause worker-3', 'put 20');
  await count('waiting', /^(19|20)$/);
  await page.click('[data-act=finish]');
  await headline(page, 'ok', '20 tasks were acknowledged, and none were lost.');
  await count('done', /^20$/);
  await shot(page, 'queue-finished');

  await event(page, 'worker-3 was paused').click();
  await count('done', /^0$/);
  assert.match(await page.textContent('#tasks li:has-text("worker-3")'), /paused/);
  assert.doesNotMatch(await page.textContent('#verdict'), /none were lost/);
  for (const button of ['#put', '[data-act=finish]', '#tasks li button >> nth=0'])
    assert.ok(await page.isDisabled(button), button);
  await shot(page, 'queue-rewound');

  await page.keyboard.press('Home');
  await headline(page, 'unchecked', 'Not recorded');
  await shot(page, 'queue-unrecorded');
  await page.click('[data-do=latest]');
  await count('done', /^20$/);
  assert.ok(await page.isEnabled('#put'));
  assert.deepEqual(page.troubles, []);
});

test('Finish says that tasks remain if no worker takes them', { skip }, async (t) => {
  const page = await run(t, 'queue', '--no-workers');
  await page.click('#put');
  await page.click('[data-act=finish]');
  await headline(page, 'unknown', '100 tasks remain');
  await shot(page, 'queue-remaining');
});

test('the files page shows unreachable shards and lost files', { skip }, async (t) => {
  const page = await run(t, 'files');
  await headline(page, 'unchecked', 'no files');
  await say(page, 'upload "my 100%25" at n2');
  await headline(page, 'ok', 'intact');

  await say(page, 'kill n1');
  await headline(page, 'unknown', '1 file is degraded');
  await page.locator('.is-leader', { hasText: /n[23]/ }).waitFor();
  await page.click('button:text("Upload a file")');
  await event(page, /stored 300 kB .* demo\/\w+ at n2/).waitFor();
  await shot(page, 'files-degraded');

  await say(page, 'kill n2');
  await headline(page, 'unknown', 'The files are unreachable');
  assert.equal(await page.locator('.shards .intact').count(), 0);
  await shot(page, 'files-unreachable');

  await say(page, 'start n1', 'start n2');
  await headline(page, 'ok', 'intact');
  const shards = page.locator('.shards tr', { hasText: 'demo/my 100%25' }).locator('.intact');
  // Each flip is a click before the next scrub or download, so that nothing is repaired.
  await shards.evaluateAll((all) => {
    for (const shard of all) shard.click();
  });
  await headline(page, 'broken', '1 file is lost: demo/my 100%25');
  assert.equal(await page.innerText('#load dd'), '1');
  assert.deepEqual(page.troubles, []);
  await shot(page, 'files-lost');
});

async function chooseName(page, name) {
  await page.fill('#who input', name);
  await page.click('#who button');
  await page.locator('#people li', { hasText: `${name} (you)` }).waitFor();
}

async function write(page, text) {
  await page.fill('#say input[name=content]', text);
  await page.keyboard.press('Enter');
}

test('names that two tabs of a chat have chosen survive a reload', { skip }, async (t) => {
  await serve(t, 'run', 'chat', '--port', '0', '--data', 'two-tabs');
  const [address] = await doors();
  const first = await open(t, address, {}, '#people li');
  const second = await first.context().newPage();
  await second.goto(address);
  await second.waitForSelector('#people li');
  await chooseName(first, 'Ada');
  await chooseName(second, 'constructor');

  const reloadAs = async (page, name) => {
    await page.reload();
    await page.locator('#people li', { hasText: `${name} (you)` }).waitFor();
    await write(page, `still ${name}`);
    const line = page.locator('#messages [data-sequence]', { hasText: `still ${name}` }).last();
    assert.equal(await line.locator('b').textContent(), name);
  };
  await reloadAs(second, 'constructor');
  // Earlier versions stored all tokens in one entry.
  await first.evaluate(() => {
    localStorage.setItem('tokens', JSON.stringify({ Ada: localStorage.getItem('token Ada') }));
    localStorage.removeItem('token Ada');
  });
  await reloadAs(first, 'Ada');
});

test('messages without a majority stay in sight after a reload', { skip }, async (t) => {
  const cluster = await run(t, 'chat');
  const [address] = await doors();
  const ada = await open(t, `${address}/#garden`, LAPTOP, '#people li');
  const ben = await open(t, address, {}, '#people li');
  await chooseName(ada, 'Ada');
  await chooseName(ben, 'Ben');
  await say(cluster, 'kill n2', 'kill n3');
  await ada.locator('#state.lost').waitFor();

  // After the reload, the first message is in another room, and must not block the second.
  await write(ada, 'for the garden');
  await ada.fill('#enter input', 'lobby');
  await ada.click('#enter button');
  await write(ada, '/to Ben');
  await write(ada, 'a secret');
  await ada.reload();
  await ada.locator('#messages li', { hasText: /a secret.*privately to Ben, sending/ }).waitFor();
  await shot(ada, 'chat-waiting');

  await say(cluster, 'start n2', 'start n3');
  await ben.locator('#messages li', { hasText: 'a secret' }).waitFor();
  await ada.locator('#messages .private.mine', { hasText: 'a secret' }).waitFor();
  await ada.click('#rooms [title=garden]');
  await ada.locator('#messages [data-sequence]', { hasText: 'for the garden' }).waitFor();
});

// From a finding in a learner's Raft to its cause.

import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { close, open, scratch, serve, skip, squall } from './squall.js';

const shots = skip ? '' : mkdtempSync(join(tmpdir(), 'squall-shots-'));
const LAPTOP = { viewport: { width: 1280, height: 800 } };
const inRepository = (path) => new URL(`../../${path}`, import.meta.url).pathname;
let finding = '';

before(() => {
  if (skip) return;
  const solution = inRepository('lessons/25-raft-database/solution/python/node.py');
  const mistake = readFileSync(solution, 'utf8')
    .replace(/ *node\.agree.*\n/g, '')
    .replace(/up_to_date = .*/, 'up_to_date = msg["last_log_index"] >= last_index()');
  writeFileSync(join(scratch, 'node.py'), mistake, { mode: 0o755 });
  copyFileSync(inRepository('nodes/python/squall.py'), join(scratch, 'squall.py'));
  const plan = inRepository('tests/report/plans/overwritten-entry.json');
  finding = /saved in +(\S+)/.exec(squall('replay', plan, '--bin', './node.py'))[1];
  console.log(`screenshots are in ${shots}`);
});
after(close);

const story = (page) => page.locator('#sequence li:visible');

test('the overwritten entry shows, and dropping its message passes', { skip }, async (t) => {
  const page = await open(t, await serve(t, 'play', finding), LAPTOP, '#sequence li');
  assert.match(await page.textContent('#verdict'), /No violations so far/);
  assert.equal(await page.locator('#logs .replaced').count(), 0);
  await page.screenshot({ path: join(shots, 'paused.png') });

  await story(page).last().locator('[data-go]').click();
  const replaced = page.locator('#logs tbody tr', { hasText: 'n1' }).locator('.replaced');
  assert.equal(await replaced.textContent(), '4→2');
  await page.locator('[data-node]', { hasText: 'n1' }).locator('.disc').click();
  assert.match(await page.textContent('#menu .fields'), /role\s*follower.*log\[3\]/s);
  await page.screenshot({ path: join(shots, 'overwritten.png') });
  await page.keyboard.press('Escape');

  await page.locator('#sequence .drop').last().click();
  await page.locator('#verdict', { hasText: 'All guarantees held' }).waitFor();
  await page.screenshot({ path: join(shots, 'passes.png') });

  await page.click('[data-act=reset]');
  await page.locator('#sequence .drop').last().waitFor();
  assert.deepEqual(page.troubles, []);
});

test('events can be searched, and filtered by node and type', { skip }, async (t) => {
  const page = await open(t, await serve(t, 'view', finding), LAPTOP, '#viewer .steps');
  await page.click('text=Other panels');
  assert.doesNotMatch(await page.textContent('#verdict'), /between the comparison and the write/);
  await page.screenshot({ path: join(shots, 'finding.png') });
  await page.selectOption('#filter [name=type]', 'state');
  await page.selectOption('#filter [name=node]', 'n0');
  const steps = await story(page).locator('b, span').allTextContents();
  assert.deepEqual([...new Set(steps)], ['n0', 'timer: start_election']);

  await page.uncheck('#summarize input');
  await page.selectOption('#filter [name=type]', '');
  await page.selectOption('#filter [name=node]', 'n2');
  await page.fill('#filter [name=text]', 'LEADS');
  const events = await page.locator('#events li span').allTextContents();
  assert.deepEqual(events, ['n2 leads in term 4.']);
});

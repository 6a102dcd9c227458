// The versions of a learner's code. With SQUALL_SITE set, the site's engine is tested too.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { serveCourse, serveSite } from './course.js';
import { BINARY, close, open } from './squall.js';

const LESSON = '01-echo';
const STARTER = 'Your first node';
const WORK = '# an evening of work';
const COUNT_MAX = 20;
/** The server installs CodeMirror on first use. */
const STEP_MS = 120_000;

const ENGINES = { local: serveStartedCourse };
if (process.env.SQUALL_SITE) ENGINES.site = (t) => serveSite(t, process.env.SQUALL_SITE);

after(close);

async function serveStartedCourse(t) {
  const course = await serveCourse(t);
  execFileSync(BINARY, ['learn', 'start', '1', '--lang', 'python'], { cwd: course.home });
  const file = join(course.home, LESSON, 'node.py');
  return { ...course, file, versionsDir: join(course.home, '.squall-versions') };
}

async function openLesson(t, course) {
  const page = await open(t, course.urlOf(LESSON), {}, 'h1');
  page.setDefaultTimeout(STEP_MS);
  await page.waitForSelector('.cm-content');
  return page;
}

const press = (scope, label) => scope.getByRole('button', { name: label, exact: true }).click();
const row = (page, hasText) => page.locator('#version-list li', { hasText });

async function type(page, text) {
  await page.click('.editor:not([hidden]) .cm-content');
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

async function waitForSaved(page, hasText) {
  await page.locator('.editor .cm-content', { hasText }).waitFor();
  await page.waitForSelector('.save-state:text-is("Saved")');
}

async function typeAndReset(page, text) {
  await type(page, text);
  await press(page, 'Reset');
  await waitForSaved(page, STARTER);
}

async function restore(page, title, text) {
  await press(page, 'Versions');
  await press(row(page, title).filter({ hasText: text }), 'Restore');
  await waitForSaved(page, text);
}

/** Adds a version for each text without the editor, and returns the start of all stored texts. */
function keep(page, reason, texts) {
  async function inPage([lesson, reason, texts]) {
    const load = (name) => import(new URL(`${name}.js`, location.href));
    const { createEngine } = await load(document.body.dataset.engine);
    const { Versions } = await load('versions');
    const versions = new Versions(createEngine().versions(lesson, 'python'));
    for (const text of texts) await versions.keep(reason, [{ name: 'node.py', text }]);
    return (await versions.list()).map(({ text }) => text.slice(0, 80).trim());
  }
  return page.evaluate(inPage, [LESSON, reason, texts]);
}

const numbered = (count) => Array.from({ length: count }, (_, index) => `# attempt ${index}`);

/** Makes the page's next save find that another editor or tab has stored `text`. */
async function changeBeforeSave(page, { file }, text) {
  if (file) {
    await page.route('**/api/files/**', (route) => {
      if (route.request().postDataJSON()?.base.includes(STARTER)) writeFileSync(file, text);
      return route.continue();
    });
  } else {
    // A tab is not notified of its own writes.
    const key = `squall-work/code/${LESSON}/python/node.py`;
    const value = JSON.stringify({ version: 1, text, savedAt: 0 });
    await page.evaluate((entry) => localStorage.setItem(...entry), [key, value]);
  }
}

async function breakVersionStore(page, { versionsDir }) {
  if (versionsDir) return writeFileSync(versionsDir, 'not a directory');
  await page.evaluate(() => {
    IDBObjectStore.prototype.put = () => {
      throw new DOMException('full', 'QuotaExceededError');
    };
  });
}

/** Stores a version's JSON where d5b41e5 stored it, without the current code. */
async function storeAsReleased(page, { versionsDir }, json) {
  const version = JSON.parse(json);
  if (versionsDir) {
    mkdirSync(join(versionsDir, LESSON), { recursive: true });
    return writeFileSync(join(versionsDir, LESSON, `${version.id}.json`), json);
  }

  async function inPage([key, version]) {
    const request = indexedDB.open('squall-versions', 1);
    request.onupgradeneeded = () => request.result.createObjectStore('versions');
    await new Promise((onsuccess, onerror) => Object.assign(request, { onsuccess, onerror }));
    const transaction = request.result.transaction('versions', 'readwrite');
    transaction.objectStore('versions').put(version, key);
    await new Promise((oncomplete, onabort) => Object.assign(transaction, { oncomplete, onabort }));
    request.result.close();
  }
  await page.evaluate(inPage, [[LESSON, 'python', version.id], version]);
}

for (const [engine, serve] of Object.entries(ENGINES)) {
  // That release wrote the fixture, so it must never be regenerated.
  test(`${engine}: a version of d5b41e5 can be restored`, async (t) => {
    const json = readFileSync(new URL('fixtures/version-d5b41e5.json', import.meta.url), 'utf8');
    const course = await serve(t);
    const page = await openLesson(t, course);
    await storeAsReleased(page, course, json);

    await page.reload();
    await restore(page, 'Before Reset', '# Grüße from an earlier release');
    assert.deepEqual(page.troubles, []);
  });

  test(`${engine}: Reset and a reload do not destroy the code, nor does a restore`, async (t) => {
    const page = await openLesson(t, await serve(t));
    await typeAndReset(page, WORK);
    await page.reload();

    await type(page, '# a new start');
    await restore(page, 'Before Reset', WORK);
    await page.reload();
    await restore(page, 'Before a restore', '# a new start');
    assert.deepEqual(page.troubles, []);
  });

  test(`${engine}: checked code can be compared and restored`, async (t) => {
    const page = await openLesson(t, await serve(t));
    await type(page, WORK);
    await page.click('.check-panel .primary');
    await page.waitForSelector('.check-panel .stop', { state: 'hidden' });

    await type(page, '# worse');
    await press(page, 'Versions');
    await press(row(page, 'Checked'), 'Compare');
    assert.match(await page.textContent('.comparison'), /# worse.*# an evening/);
    await press(page, 'Restore');
    await waitForSaved(page, WORK);
  });

  test(`${engine}: many checks do not evict the code that Reset replaced`, async (t) => {
    const page = await openLesson(t, await serve(t));
    await typeAndReset(page, WORK);

    const texts = numbered(COUNT_MAX + 5);
    const expected = [...texts.toReversed().slice(0, COUNT_MAX), WORK];
    assert.deepEqual(await keep(page, 'check', texts), expected);
    assert.deepEqual(await keep(page, 'check', texts.slice(-2)), expected);
  });

  test(`${engine}: trying every version does not evict the code from before`, async (t) => {
    const page = await openLesson(t, await serve(t));
    const texts = numbered(COUNT_MAX);
    await keep(page, 'check', texts);
    assert.ok((await keep(page, 'restore', [WORK, ...texts])).includes(WORK));
  });

  test(`${engine}: huge texts evict each other, but no ordinary code`, async (t) => {
    const page = await openLesson(t, await serve(t));
    const huge = ['a', 'b', 'c'].map((text) => text.padEnd(900_000));
    assert.deepEqual(await keep(page, 'reset', [WORK, ...huge]), ['c', 'b', WORK]);

    await assert.rejects(keep(page, 'reset', ['d'.repeat(2_000_000)]), /too large/);
    assert.deepEqual(await keep(page, 'reset', []), ['c', 'b', WORK]);
  });

  for (const [choice, kept, dropped] of [
    ['Keep mine', WORK, '# theirs'],
    ['Use the other', '# theirs', WORK],
  ]) {
    test(`${engine}: the side that "${choice}" drops survives a reload`, async (t) => {
      const course = await serve(t);
      const page = await openLesson(t, course);
      await changeBeforeSave(page, course, '# theirs');
      await type(page, WORK);

      // The second click finds the conflict resolved, and must change nothing.
      await page.getByText(choice).evaluate((it) => [it.click(), it.click()]);
      await waitForSaved(page, kept);
      await page.reload();
      await waitForSaved(page, kept);
      await restore(page, 'In a conflict', dropped);
    });
  }

  test(`${engine}: Reset asks first if the code cannot be kept`, async (t) => {
    const course = await serve(t);
    const page = await openLesson(t, course);
    await breakVersionStore(page, course);
    await type(page, WORK);
    await page.click('.check-panel .primary');
    await page.waitForSelector('text=could not be kept as a version');

    await press(page, 'Reset');
    await press(page, 'Cancel');
    await press(page, 'Reset');
    const [copy] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
    assert.equal(readFileSync(await copy.path(), 'utf8'), WORK);
    await press(page, 'Discard');
    await waitForSaved(page, STARTER);
  });

  test(`${engine}: Reset keeps the code although localStorage is full`, async (t) => {
    const page = await openLesson(t, await serve(t));
    await page.evaluate(() => {
      for (let size = 1 << 23; size > 0; size >>= 1) {
        try {
          localStorage.setItem(`filler-${size}`, 'x'.repeat(size));
        } catch {
          // The next, smaller value may still fit.
        }
      }
    });
    await typeAndReset(page, WORK);
    await page.reload();
    assert.deepEqual(await keep(page, 'reset', []), [WORK]);
  });
}

test('local: versions survive a restart on another port, and damage to others', async (t) => {
  const first = await serveStartedCourse(t);
  await typeAndReset(await openLesson(t, first), WORK);
  writeFileSync(join(first.versionsDir, LESSON, 'a.json'), '{"id":');
  writeFileSync(join(first.versionsDir, LESSON, 'b.json'), '{"id":"b"}');

  // The servers overlap, so that their ports differ.
  const second = await serveCourse(t, first.home);
  await first.stop();
  await restore(await openLesson(t, second), 'Before Reset', WORK);
  assert.equal(readFileSync(first.file, 'utf8'), WORK);
});

test('local: text that is typed during a slow Reset is kept too', async (t) => {
  const page = await openLesson(t, await serveStartedCourse(t));
  const typeFirst = (route) => type(page, '# late').then(() => route.continue());
  await page.route('**/api/versions/**', typeFirst, { times: 1 });
  await typeAndReset(page, WORK);
  assert.deepEqual(await keep(page, 'reset', []), ['# late', WORK]);
});

test('local: the discarded text of a deleted file can be downloaded', async (t) => {
  const course = await serveStartedCourse(t);
  const extra = join(course.home, LESSON, 'extra.py');
  writeFileSync(extra, '');
  const page = await openLesson(t, course);
  await page.route('**/api/files/**', (route) => {
    if (route.request().method() === 'PUT') rmSync(extra, { force: true });
    return route.continue();
  });
  await press(page, 'extra.py');
  await type(page, WORK);
  await press(page, 'Discard my version');
  await waitForSaved(page, STARTER);

  await press(page, 'Versions');
  const [copy] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
  assert.equal(readFileSync(await copy.path(), 'utf8'), WORK);
});

test("local: a version's id cannot name a file elsewhere", async (t) => {
  const { base, key, home } = await serveStartedCourse(t);
  const outside = join(home, 'outside.json');
  writeFileSync(outside, 'private');

  const url = `${base}api/versions/${LESSON}?key=${key}`;
  const headers = { 'content-type': 'application/json' };
  for (const change of [{ added: [{ id: '../../outside' }] }, { removed: ['../../outside'] }]) {
    const body = JSON.stringify({ added: [], removed: [], ...change });
    assert.equal((await fetch(url, { method: 'POST', headers, body })).status, 400);
  }
  assert.equal(readFileSync(outside, 'utf8'), 'private');
});

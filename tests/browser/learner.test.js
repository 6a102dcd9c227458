// One scripted learner, in each browser and with each engine. A test's name has the form
// "firefox, site: lesson 7". It uses Puppeteer, since Playwright needs a patched Firefox.

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import puppeteer from 'puppeteer-core';
import { readLessonFile, serveCourse, serveSite } from './course.js';
import { browserFile, findProgram } from './squall.js';
import { openWebKit } from './webkit.js';

/** The longest step is the check of a session, which first installs its libraries. */
const STEP_MS = 300_000;
const VIEWPORT = { width: 1440, height: 900 };

const BROWSERS = {
  chromium: {
    executablePath: browserFile,
    // Chromium refuses to run as root with its sandbox.
    args: process.getuid?.() === 0 ? ['--no-sandbox'] : [],
  },
  firefox: {
    browser: 'firefox',
    executablePath: findProgram(process.env.SQUALL_FIREFOX, ['firefox-esr', 'firefox']),
  },
};

const LESSONS = [
  { title: 'lesson 0', name: '00-first-picture', complete: completeFirstLook },
  { title: 'lesson 1', name: '01-echo', solution: '01-echo/solution/python/node.py' },
  { title: 'lesson 7', name: '07-partitions', solution: '07-partitions/solution/python/node.py' },
];
const SESSION = {
  title: 'session 1',
  name: 's1-leases',
  solution: 'projects/queue/s1-leases/solution/python/task_queue.py',
};

/** Changes to a sample solution that only a rule finds. */
const CUTS_LONG_TEXTS = {
  lesson: '01-echo',
  language: 'typescript',
  change: ['body.echo', 'String(body.echo).slice(0, 1000)'],
  rule: 'A node returns any text unchanged, under the name that init gives it.',
};
const GIVES_UP = {
  lesson: '02-lost-replies',
  language: 'python',
  change: ['tries=FOREVER', 'tries=50'],
  rule: 'A node retries until it gets a reply.',
};

const ENGINES = {
  local: { serve: serveCourse, lessons: [...LESSONS, SESSION] },
  site: { serve: serveBuiltSite, lessons: LESSONS },
};

for (const browser of [...Object.keys(BROWSERS), 'webkit']) {
  for (const [engine, { serve, lessons }] of Object.entries(ENGINES)) {
    for (const { title, name, solution, complete = completeExercise } of lessons) {
      test(`${browser}, ${engine}: ${title}`, async (t) => {
        const { page, requests, errors } = await openBrowser(t, browser);
        const course = await serve(t);
        await page.goto(course.urlOf(name));
        await complete(page, solution);

        await page.reload();
        await page.waitForSelector('#map .done[aria-current]');
        await page.waitForSelector('.completion a');

        const remote = requests.filter((url) => !/^(data|blob|about):/.test(url));
        assert.ok(remote.some((url) => url.startsWith(`${course.base}workspace.js`)));
        assert.deepEqual(
          remote.filter((url) => !url.startsWith(course.base)),
          [],
        );
        assert.deepEqual([...errors, ...(course.missing ?? [])], []);
      });
    }
  }
}

for (const browser of [...Object.keys(BROWSERS), 'webkit']) {
  test(`${browser}, site: a link that asks for help`, async (t) => {
    const { page } = await openBrowser(t, browser);
    const course = await serveBuiltSite(t);
    await page.goto(course.urlOf('41-exactly-once'));
    await page.waitForSelector('.cm-content');
    await click(page, '.check-panel .primary');
    await click(page, '.failure .buttons .quiet');
    await page.waitForSelector('dialog input');

    await page.goto(await page.evaluate(() => document.querySelector('dialog input').value));
    await click(page, 'main .primary');
    await waitForText(page, '#debugger .notice', 'the same failure');
    await page.waitForSelector('#debugger .step-row');
  });
}

// Without the padding of site/webkit, WebKit's interpreter loses the exception that ends a rule.
// Python would be too slow without the compilers.
test("webkit, site: a broken rule is reported without WebKit's compilers", (t) =>
  checkMistake(t, CUTS_LONG_TEXTS, 1, { JSC_useBBQJIT: '0', JSC_useOMGJIT: '0' }));

// A new worker starts in that interpreter, and leaves it at an unpredictable time.
test('webkit, site: 20 checks in new workers all report the broken rule', (t) =>
  checkMistake(t, GIVES_UP, 20, {}));

test('chromium, site: lesson 7 after the server has stopped', async (t) => {
  const { page, errors } = await openBrowser(t, 'chromium');
  const course = await serveBuiltSite(t);
  const [, first, second] = LESSONS;

  // The learner only reads, and has never opened the second lesson.
  await page.goto(course.urlOf(first.name));
  await waitForText(page, '.offline', 'now work offline');
  course.stop();
  await assert.rejects(fetch(course.urlOf(second.name)));

  await page.goto(course.urlOf(second.name));
  await completeExercise(page, second.solution);
  await click(page, '.check-panel button::-p-text(Play)');
  await waitInCluster(page, '.node');
  assert.deepEqual(errors, []);
});

/** Checks a mistake in `count` new workers of WebKit, which gets these environment variables.
 * @param {import('node:test').TestContext} t @param {typeof GIVES_UP} mistake
 * @param {number} count @param {Record<string, string>} variables */
async function checkMistake(t, { lesson, language, change, rule }, count, variables) {
  const page = await openWebKit(t, VIEWPORT, STEP_MS, variables);
  const course = await serveBuiltSite(t);
  await page.goto(course.urlOf(LESSONS[0].name));

  const site = process.env.SQUALL_SITE;
  const engine = readdirSync(site).find((name) => name.startsWith('engine-'));
  const { starter, solution } = JSON.parse(readFileSync(join(site, lesson, 'code.json')))[language];
  const program = { ...solution[0], text: solution[0].text.replace(...change) };
  const files = [program, ...starter.slice(1)];
  const job = { request: { type: 'check', lesson }, language, files, starter: starter[0].text };

  for (let number = 1; number <= count; number++) {
    const events = await page.evaluate(runInNewWorker, `${course.base}${engine}/worker.js`, job);
    assert.equal(events.at(-1).type, 'done', `check ${number}: ${events.at(-1).message}`);
    const star = events.findLast(({ type }) => type === 'star');
    assert.deepEqual([star.verdict, star.rule], ['broken', rule], `check ${number}: ${star.why}`);
  }
}

function serveBuiltSite(t) {
  assert.ok(process.env.SQUALL_SITE, 'set SQUALL_SITE to the output of cargo xtask site');
  return serveSite(t, process.env.SQUALL_SITE);
}

async function openBrowser(t, name) {
  if (name === 'webkit') {
    const page = await openWebKit(t, VIEWPORT, STEP_MS);
    return { page, requests: page.requests, errors: page.errors };
  }

  assert.ok(BROWSERS[name].executablePath, `${name} is not installed; see README.md`);
  const options = { defaultViewport: VIEWPORT, timeout: STEP_MS, protocolTimeout: STEP_MS };
  const browser = await puppeteer.launch({ ...BROWSERS[name], ...options });
  t.after(() => browser.close());

  const page = await browser.newPage();
  const requests = [];
  const errors = [];
  page.setDefaultTimeout(STEP_MS);
  page.on('request', (request) => requests.push(request.url()));
  page.on('pageerror', (error) => errors.push(error.message));
  return { page, requests, errors };
}

async function click(page, selector) {
  const control = await page.waitForSelector(selector, { visible: true });
  // At the top of the window, the table of contents may cover it.
  await control.evaluate((it) => it.scrollIntoView({ block: 'center' }));
  await control.click();
}

async function pressWithControl(page, key) {
  await page.keyboard.down('Control');
  await page.keyboard.press(key);
  await page.keyboard.up('Control');
}

const textOf = (page, selector) => page.$eval(selector, (it) => it.textContent);

async function waitForText(page, selector, text) {
  const hasText = (selector, text) => document.querySelector(selector)?.textContent.includes(text);
  try {
    await page.waitForFunction(hasText, { polling: 100 }, selector, text);
  } catch (cause) {
    const shown = await page.$eval(selector, (it) => it.innerText);
    throw new Error(`expected "${text}" in ${selector}, but it shows: ${shown}`, { cause });
  }
}

function waitInCluster(page, selector) {
  const exists = (selector) =>
    Boolean(document.querySelector('iframe')?.contentDocument?.querySelector(selector));
  return page.waitForFunction(exists, { polling: 100 }, selector);
}

async function completeFirstLook(page) {
  // Until the scripts have built the page, a button may move away from a click.
  await page.waitForSelector('#quiz form');
  for (const label of ['Cut off desk A', 'Change the platform', 'Ask desk A']) {
    await click(page, `figure.live button::-p-text(${label})`);
  }
  await waitForText(page, 'figure.live', 'Goal reached');

  await click(page, '.hints button');
  await waitForText(page, '.hints', 'Show hint 2 of 3');

  assert.match(await answer(page, 1, '4'), /Which of the two updates/);
  for (const [index, choice] of ['1', 'held', 'yes', 'yes', 'broken'].entries()) {
    assert.equal(await page.$('.completion'), null);
    assert.match(await answer(page, index + 1, choice), /Correct/);
  }
  await page.waitForSelector('.completion');

  // The tour hides the proofs, which are transcripts.
  await page.evaluate(() => localStorage.setItem('squall-path', 'weekend'));
  await page.reload();
  await answer(page, 4, 'yes');
  await click(page, '#quiz form:nth-child(4) .proof button');
  await waitForText(page, '#quiz form:nth-child(4) .output', 'identical run');
}

/** Returns the feedback. */
async function answer(page, number, choice) {
  const form = `#quiz form:nth-child(${number})`;
  await click(page, `${form} [value="${choice}"]`);
  await click(page, `${form} fieldset button`);
  return textOf(page, `${form} > [role=status]`);
}

async function completeExercise(page, solution) {
  await page.waitForSelector('form.start:not([hidden]), .editor');
  if (!(await page.$('.editor'))) await click(page, '.start button');
  await page.waitForSelector('.cm-content');

  // The starter fails, either in a run or against scripted peers.
  await click(page, '.check-panel .primary');
  await page.waitForSelector('.failure');
  await page.waitForSelector('.check-panel .stop[hidden]');
  assert.match(await textOf(page, '.failure'), /Hint: |Rule: /);
  if (await page.$('.failure button::-p-text(Debug the failure)')) {
    await click(page, '.failure .heading button');
    await page.waitForSelector('#viewer .steps');
    await click(page, '#viewer button::-p-text(Close)');
  } else if (!(await page.$('.failure .sequence'))) {
    await click(page, '.failure .heading button');
    await waitInCluster(page, '.node');
    await waitInCluster(page, '#verdict.broken, #verdict.unknown');
    await click(page, '#viewer .bar button');
  }

  // The debugger may have opened another file.
  await click(page, `.tabs button::-p-text(${basename(solution)})`);
  await click(page, '.editor:not([hidden])');
  await pressWithControl(page, 'a');
  await page.$eval('.editor:not([hidden]) .cm-content', paste, readLessonFile(solution));
  await pressWithControl(page, 'Enter');
  await page.waitForSelector('.completion, .failure');
  assert.ok(await page.$('.completion'), await textOf(page, '.results'));

  // The third star is optional. Its test may already have ended, which hides the button.
  await page.$eval('.check-panel .stop', (it) => it.click());
  await page.waitForSelector('.check-panel .stop[hidden]');
}

/** Runs in the page. Firefox ignores the data that is passed to `new ClipboardEvent`. */
function paste(target, text) {
  const clipboardData = new DataTransfer();
  clipboardData.setData('text/plain', text);
  target.dispatchEvent(Object.assign(new Event('paste', { cancelable: true }), { clipboardData }));
}

/** Runs in the page. Resolves to the events of a job.
 * @param {string} script @param {object} job */
function runInNewWorker(script, job) {
  const worker = new Worker(script, { type: 'module' });
  const events = [];
  return new Promise((resolve, reject) => {
    worker.onerror = ({ message }) => reject(new Error(message));
    worker.onmessage = ({ data }) => {
      events.push(data);
      if (['done', 'error', 'crash'].includes(data.type)) resolve(events);
    };
    worker.postMessage(job);
  }).finally(() => worker.terminate());
}

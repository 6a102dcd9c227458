// The course as a static site: from disk, and below a URL prefix.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { close, open, scratch, skip, squall } from './squall.js';

const shots = skip ? '' : mkdtempSync(join(tmpdir(), 'squall-shots-'));
if (shots) console.log(`screenshots are in ${shots}`);
after(close);

const PHONE = { viewport: { width: 390, height: 844 }, reducedMotion: 'no-preference' };
const TYPES = { '.css': 'text/css', '.js': 'text/javascript', '.svg': 'image/svg+xml' };
/** The smallest text that counts as readable, in CSS pixels. */
const FONT_PX_MIN = 11;

/** Exports the site, with the runs of one lesson or else of all, and returns its directory. */
function exportSite(...lesson) {
  const site = join(scratch, `site-${lesson}`);
  if (!existsSync(site)) squall('learn', ...lesson, '--web', '--out', site);
  return site;
}

const urlOf = (site, name) => pathToFileURL(join(site, name)).href;
const pagesIn = (dir) => readdirSync(dir).filter((name) => name.endsWith('.html'));
const overflow = () => document.documentElement.scrollWidth - innerWidth;

/** Opens every page, and checks its width, its charts and where its links lead. */
async function checkPages(t, site) {
  const page = await open(t, urlOf(site, 'index.html'), PHONE, 'h1');
  let count = 0;
  for (const name of pagesIn(site)) {
    await page.goto(urlOf(site, name));
    assert.equal(await page.evaluate(overflow), 0, name);
    const { links, sizes } = await page.evaluate(() => ({
      links: [...document.querySelectorAll('[href], [src]')].map((it) => it.href ?? it.src),
      sizes: [...document.querySelectorAll('.diagram text')]
        .filter((text) => text.getBoundingClientRect().width)
        .map((text) => Number.parseFloat(getComputedStyle(text).fontSize) * text.getCTM().a),
    }));
    assert.ok(Math.min(...sizes) >= FONT_PX_MIN, `${name}: text of ${Math.min(...sizes)} px`);
    for (const link of new Set(links.filter((it) => !it.startsWith('http')))) {
      const [file, id] = [fileURLToPath(link), decodeURIComponent(new URL(link).hash.slice(1))];
      assert.ok(file.startsWith(site) && existsSync(file), `${name}: ${link}`);
      assert.ok(!id || readFileSync(file, 'utf8').includes(` id="${id}"`), `${name}: ${link}`);
      count += 1;
    }
  }
  assert.ok(count > 2_000, `${count} links`);
  assert.deepEqual(page.troubles, []);
  assert.deepEqual(page.requests.filter((it) => !it.startsWith('file:')), []);
}

/** The failure of a learner's program opens in the debugger, which hides the verdict. */
async function playToVerdict(page) {
  await page.waitForSelector('#verdict strong', { state: 'attached' });
  if (await page.isVisible('.debugger')) {
    await page.waitForSelector('.debugger-body');
    await page.click('text=Other panels');
  }
  if (await page.isVisible('[data-do=skip]')) await page.click('[data-do=skip]');
  await page.waitForSelector('#verdict.broken, #verdict.unknown');
}

test('the exported lesson 0 plays its failure from disk, on a phone', { skip }, async (t) => {
  const page = await open(t, urlOf(exportSite('0'), 'index.html'), PHONE, 'h1');
  await page.screenshot({ path: join(shots, 'front.png') });
  await page.click('.paths >> text=weekend');
  await page.click('text=Start: A first look');
  await page.click('a:text("Watch it happen"):visible >> nth=0');
  await page.waitForSelector('#premise >> text=Five nodes');
  assert.equal(await page.locator('#verdict.broken').count(), 0);
  await page.waitForSelector('#verdict.broken >> text=Client 0 read 1', { timeout: 120_000 });
  await page.waitForSelector('#conclusion >> text=A partitioned node');
  assert.equal(await page.evaluate(overflow), 0);
  await page.screenshot({ path: join(shots, 'played.png'), fullPage: true });
  await page.click('text=With the fix');
  await page.click('[data-do=skip]');
  await page.waitForSelector('#verdict >> text=All guarantees held');
  await page.click('text=Back to the lesson');
  await page.waitForURL(/00-first-picture\.html#command-\d+$/);
  assert.deepEqual(page.troubles, []);
  assert.deepEqual(page.requests.filter((it) => !/^(file|data|blob):/.test(it)), []);
});

test('the site works below a URL prefix, and follows the chosen path', { skip }, async (t) => {
  const [site, prefix] = [exportSite('0'), '/some/course/'];
  const server = createServer(({ url }, response) => {
    const file = join(site, url.slice(prefix.length));
    if (!url.startsWith(prefix) || !existsSync(file)) return response.writeHead(404).end();
    response.setHeader('content-type', TYPES[extname(file)] ?? 'text/html');
    return response.end(readFileSync(file));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const base = `http://127.0.0.1:${server.address().port}${prefix}`;
  const page = await open(t, `${base}path-weekend.html`, {}, 'h1');
  await page.click('main >> text=Lost replies');
  await page.click('nav.on:visible .go');
  await page.waitForURL(`${base}05-unique-ids.html`);
  await page.goto(`${base}00-first-picture.html`);
  await page.click('a:text("Watch it happen"):visible >> nth=0');
  await page.waitForSelector('#premise >> text=Five nodes');
  assert.deepEqual(page.troubles, []);
});

test('no link of the whole site is dead, and every failure plays', { skip }, async (t) => {
  const site = exportSite();
  await checkPages(t, site);
  const page = await open(t, urlOf(site, 'index.html'), {}, 'h1');
  let count = 0;
  for (const name of pagesIn(site)) {
    await page.goto(urlOf(site, name));
    const failures = await page.$$eval('.terminal', (blocks) =>
      blocks
        .filter((block) => /✗ broken|! node error|Broken: /.test(block.textContent))
        .map((block) => block.querySelector('a.go')?.href),
    );
    for (const run of failures) {
      assert.ok(run, `${name} has a failure without a recording`);
      await page.goto(run);
      const back = await page.locator('#lesson').evaluate((link) => link.href);
      assert.ok(existsSync(fileURLToPath(back)), `${run}: ${back}`);
      await playToVerdict(page).catch((error) => assert.fail(`${run}: ${error.message}`));
      count += 1;
    }
  }
  assert.ok(count > 70, `${count} failures`);
  assert.deepEqual(page.troubles, []);
});

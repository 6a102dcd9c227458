// The history of a real cluster's verdict, counts and panel data. A run's rows contain none of
// these, so the page keeps them for rewinding.

import { isPast, page } from './moment.js';
import { placeAt } from './run.js';

/** @typedef {{ from: number, to: number, verdict: import('./source.js').Verdict }} Report */

/** Beyond this many reports, the oldest are forgotten. There are at most ten per second. */
const REPORTS_MAX = 6_000;
/** Nothing is known about a longer gap between two reports, µs. */
const REPORT_VALID_US = 3_000_000;

/** The oldest first. @type {Report[]} */
const reports = [];
let lastReportText = '';

/** Records the verdict that has just arrived. */
export function recordReport() {
  const { end, verdict } = page;
  const last = reports.at(-1);
  const text = JSON.stringify(verdict);
  if (last && text === lastReportText && end - last.to < REPORT_VALID_US) {
    last.to = end;
    return;
  }

  lastReportText = text;
  reports.push({ from: end, to: end, verdict });
  if (reports.length > REPORTS_MAX) reports.shift();
}

/** The index of the report for the displayed moment, or -1 if the page was closed or hidden. */
function reportIndex() {
  if (!isPast()) return reports.length - 1;
  const index = placeAt(reports, page.t, (report) => report.from);
  if (index < 0 || page.t <= reports[index].to) return index;

  // Between two reports, the later one shows the effect of an event at this moment.
  const gap = (reports[index + 1]?.from ?? page.t) - reports[index].to;
  return gap < REPORT_VALID_US ? Math.min(index + 1, reports.length - 1) : -1;
}

/** The verdict of real members at the displayed moment, if it is known. Any other run has only one.
 * @returns {import('./source.js').Verdict | undefined} */
export const shownVerdict = () =>
  page.about.kind === 'run' ? reports[reportIndex()]?.verdict : page.verdict;

/** The reports up to the displayed moment, the newest first. */
export function* earlierReports() {
  for (let index = reportIndex(); index >= 0; index--) yield reports[index];
}

/** The moment of the first report of a violation. */
export const firstViolation = () =>
  reports.find((report) => report.verdict.word === 'broken')?.from ?? Infinity;

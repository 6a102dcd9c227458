// The charts of the `queue` view, which summarize the clients' operations over time.

import { formatDuration, svg, svgLine, svgText } from "./svg.js";

/** @import { Drawing, Frame, Operation } from "./view.js" */
/** @typedef {ReturnType<typeof queueSample>} QueueSample */
/** @typedef {Exclude<keyof QueueSample, "time">} QueueMetric */
/** @typedef {{ top: number, bottom: number, max: number }} QueuePlot */

export const QUEUE_SECOND = 1_000_000;
const QUEUE_SAMPLE_INTERVAL = QUEUE_SECOND / 4;
const QUEUE_SPAN_MIN = 10 * QUEUE_SECOND;
/** Older samples scroll out of view. */
const QUEUE_SPAN_MAX = 20 * QUEUE_SECOND;
/** A request that fails within this many µs was rejected, and a slower one has timed out. */
const QUEUE_REJECTION_MAX = 100_000;
const QUEUE_RATE_STEP = 50;
const QUEUE_AXIS_WIDTH = 30;
const QUEUE_LABELS_WIDTH = 106;
const QUEUE_LABEL_HEIGHT = 15;
/** @type {[QueueMetric, label: string][]} */
const QUEUE_RATES = [
  ["offered", "sent"],
  ["goodput", "succeed"],
  ["rejected", "rejected"],
  ["expired", "time out"],
];

/** Returns samples at regular times, and a last one for the present. @param {Frame} frame */
export function queueSamples({ model, time }) {
  const start = Math.max(QUEUE_SECOND, time - QUEUE_SPAN_MAX);
  const recent = model.operationsAt(time).filter(({ end }) => end > start - QUEUE_SECOND);

  const samples = [];
  const first = Math.ceil(start / QUEUE_SAMPLE_INTERVAL) * QUEUE_SAMPLE_INTERVAL;
  for (let at = first; at < time; at += QUEUE_SAMPLE_INTERVAL) {
    samples.push(queueSample(recent, at));
  }
  return [...samples, queueSample(recent, time)];
}

/** @param {QueueSample[]} samples @param {number} width @param {number} top @returns {Drawing} */
export function queueCharts(samples, width, top) {
  const now = samples[samples.length - 1];
  const start = samples[0].time;
  const span = Math.max(QUEUE_SPAN_MIN, now.time - start);
  const right = width - QUEUE_LABELS_WIDTH;
  const toX = (/** @type {number} */ time) =>
    QUEUE_AXIS_WIDTH + ((time - start) / span) * (right - QUEUE_AXIS_WIDTH);
  const peak = (/** @type {QueueMetric} */ metric) => Math.max(...samples.map((it) => it[metric]));

  const rateMax = Math.max(2 * QUEUE_RATE_STEP, ...QUEUE_RATES.map(([metric]) => peak(metric)));
  const rates = { top: top + 18, bottom: top + 138, max: rateMax };
  const latencyMax = Math.max(QUEUE_SECOND, peak("latency"));
  const latency = { top: top + 178, bottom: top + 222, max: latencyMax };

  /** @param {QueuePlot} plot @param {QueueMetric} metric */
  const curve = (plot, metric, isFilled = false) => {
    const points = samples.map((it) => `${toX(it.time)} ${queueY(plot, it[metric])}`).join("L");
    const area = `M${points}V${plot.bottom}H${QUEUE_AXIS_WIDTH}z`;
    return [
      isFilled && svg("path", { d: area, class: `area ${metric}` }),
      svg("path", { d: `M${points}`, class: `curve ${metric}` }),
    ];
  };

  const shown = QUEUE_RATES.filter(([metric]) => metric === "goodput" || peak(metric) > 0);
  const rateStep = QUEUE_RATE_STEP * Math.floor(rateMax / (2 * QUEUE_RATE_STEP));
  const labelX = toX(now.time) + 8;
  const wait = formatDuration(now.latency);
  const summary = shown.map(([metric, label]) => `${now[metric]} ${label}`).join(", ");

  return {
    height: latency.bottom + 24,
    description: `Requests per second: ${summary}. The median latency is ${wait}.`,
    shapes: [
      svgText(1, top, "Requests per second", "start small strong"),
      [0, rateStep, 2 * rateStep].map((rate) => queueGridLine(rates, rate, `${rate}`, right)),
      shown.map(([metric]) => curve(rates, metric, metric === "goodput")),
      queueRateLabels(rates, shown, now, labelX),

      svgText(1, latency.top - 17, "Median latency, without rejections", "start small strong"),
      queueGridLine(latency, 0, "0", right),
      queueGridLine(latency, QUEUE_SECOND, "1 s", right),
      curve(latency, "latency", true),
      svgText(
        labelX,
        queueY(latency, now.latency),
        wait,
        "start small strong halo reading latency",
      ),

      [start, start + span / 2, start + span].map((time) =>
        svgText(
          toX(time),
          latency.bottom + 14,
          `${Math.round(time / QUEUE_SECOND)} s`,
          "small soft",
        ),
      ),
    ],
  };
}

/** Summarizes the second before `time`. @param {Operation[]} operations @param {number} time */
export function queueSample(operations, time) {
  const isRecent = (/** @type {number} */ at) => at > time - QUEUE_SECOND && at <= time;
  const completed = operations.filter(({ end }) => isRecent(end));
  const accepted = completed.filter(
    ({ result, start, end }) => result === "ok" || end - start > QUEUE_REJECTION_MAX,
  );
  const goodput = accepted.filter(({ result }) => result === "ok").length;
  const latencies = accepted.map(({ start, end }) => end - start).sort((a, b) => a - b);

  return {
    time,
    offered: operations.filter(({ start }) => isRecent(start)).length,
    goodput,
    rejected: completed.length - accepted.length,
    expired: accepted.length - goodput,
    latency: latencies[Math.floor(latencies.length / 2)] ?? 0,
  };
}

/** Labels the end of each curve. Labels that would overlap move up.
 * @param {QueuePlot} plot @param {typeof QUEUE_RATES} rates @param {QueueSample} now
 * @param {number} x */
function queueRateLabels(plot, rates, now, x) {
  let y = Infinity;
  return rates
    .toSorted(([a], [b]) => now[a] - now[b])
    .map(([metric, label]) => {
      y = Math.min(y - QUEUE_LABEL_HEIGHT, queueY(plot, now[metric]));
      return [
        svgLine({ x, y }, { x: x + 12, y }, `curve ${metric}`),
        svgText(x + 16, y, `${now[metric]} ${label}`, `start small strong halo reading ${metric}`),
      ];
    });
}

/** @param {QueuePlot} plot @param {number} value @param {string} label @param {number} right */
function queueGridLine(plot, value, label, right) {
  const y = queueY(plot, value);
  return [
    svgLine({ x: QUEUE_AXIS_WIDTH, y }, { x: right, y }, "grid-line"),
    svgText(QUEUE_AXIS_WIDTH - 5, y, label, "end small soft"),
  ];
}

/** @param {QueuePlot} plot @param {number} value */
function queueY({ top, bottom, max }, value) {
  return bottom - (value / max) * (bottom - top);
}

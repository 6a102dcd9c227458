// The scale view: two decisions of the `committee` node, side by side and on one clock.

/** @import { RunModel } from "./model.js" */
/** @import { Actor, Message, Operation, Point, View } from "./view.js" */

import { formatDuration, pointBetween, seriesColor, svg, svgText } from "./svg.js";

/**
 * A decision's times are in µs since its request.
 * @typedef {{ start: number, decided: number, learned: number[], messages: Message[] }} Decision
 * @typedef {{ label: string, value: number, text: string }} Cost
 */

const SCALE_TITLES = ["All nodes vote", "5 vote, all gossip"];
const SCALE_HEIGHT = 372;
const SCALE_DISK = { y: 118, radiusMax: 90, captionY: 222 };
const SCALE_COSTS = { top: 248, row: 32, gap: 18, widthMax: 232 };
/** The drawing shows a sample of the messages, as lines. */
const SCALE_LINES_MAX = 250;
/** Spreads any number of nodes evenly over a disk, with the leader in its center. */
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));
/** @type {WeakMap<Operation, Decision>} */
const scaleDecisions = new WeakMap();

/** @type {View} */
export function drawScale({ model, step, progress, width }) {
  const operations = model.operationsAt(model.steps[step].end).slice(-SCALE_TITLES.length);
  const decisions = SCALE_TITLES.map((_, side) => findDecision(model, operations[side]));
  const duration = Math.max(0, ...decisions.flatMap((it) => it.learned).filter(Number.isFinite));
  const elapsed = progress < 1 ? progress * duration : Number.MAX_VALUE;
  const finalCosts = decisions.map((decision) => measureDecision(decision, Number.MAX_VALUE));

  const columnWidth = Math.min((width - SCALE_COSTS.gap) / 2, SCALE_COSTS.widthMax);
  const shapes = decisions.map((decision, side) => {
    const left = (side + 0.5) * (width / 2) - columnWidth / 2;
    const center = { x: left + columnWidth / 2, y: SCALE_DISK.y };
    const radius = Math.min(columnWidth / 2, SCALE_DISK.radiusMax);
    const bars = measureDecision(decision, elapsed).map((cost, row) => {
      const largest = Math.max(1, ...finalCosts.map((costs) => costs[row].value));
      const corner = { x: left, y: SCALE_COSTS.top + row * SCALE_COSTS.row };
      return drawCost(cost, corner, columnWidth, cost.value / largest);
    });
    return svg(
      "g",
      { style: `--design: ${seriesColor(1 - side)}` },
      svgText(center.x, 12, SCALE_TITLES[side], "large strong"),
      drawCrowd(model.nodes, decision, elapsed, center, radius),
      bars,
    );
  });

  const sentences = finalCosts.map((costs, side) => {
    return `${SCALE_TITLES[side]}: ${costs.map((it) => `${it.label} ${it.text}`).join(", ")}.`;
  });
  const description = `${formatCount(model.nodes.length)} nodes. ${sentences.join(" ")}`;
  return { height: SCALE_HEIGHT, shapes, description };
}

/** @param {RunModel} model @param {Operation | undefined} operation @returns {Decision} */
export function findDecision(model, operation) {
  if (!operation) return { start: 0, decided: 0, learned: [], messages: [] };
  const known = scaleDecisions.get(operation);
  if (known) return known;

  const { start, end, input } = operation;
  const next = model.operations.find((it) => it.start > start)?.start ?? Infinity;
  const learned = model.nodes.map(({ states }) => {
    const state = states.find(({ fields }) => String(fields.learned) === String(input[0]));
    return (state?.time ?? Infinity) - start;
  });
  const messages = model.messages.filter(
    (it) => it.from.role === "node" && it.to.role === "node" && it.start > start && it.start < next,
  );

  const decision = { start, decided: end - start, learned, messages };
  scaleDecisions.set(operation, decision);
  return decision;
}

/** @param {Decision} decision @param {number} elapsed @returns {Cost[]} */
function measureDecision({ start, decided, learned, messages }, elapsed) {
  const sent = messages.filter((message) => message.start - start <= elapsed);
  /** @type {Map<Actor, number>} */
  const loads = new Map();
  for (const { from, to } of sent) {
    for (const node of [from, to]) loads.set(node, (loads.get(node) ?? 0) + 1);
  }

  /** @type {[string, number, (value: number) => string][]} */
  const rows = [
    ["Decided in", Math.min(decided, elapsed), formatDuration],
    ["All know in", Math.min(Math.max(0, ...learned), elapsed), formatDuration],
    ["Messages", sent.length, formatCount],
    ["At busiest node", Math.max(0, ...loads.values()), formatCount],
  ];
  return rows.map(([label, value, format]) => ({ label, value, text: format(value) }));
}

/** Draws all nodes as two paths, since an element for each would slow down the animation.
 * @param {Actor[]} nodes @param {Decision} decision @param {number} elapsed
 * @param {Point} center @param {number} radius */
function drawCrowd(nodes, { start, learned, messages }, elapsed, center, radius) {
  const dotSize = Math.min(20, (1.1 * radius) / Math.sqrt(nodes.length));
  const points = nodes.map((_, index) => {
    const distance = (radius - dotSize / 2) * Math.sqrt(index / nodes.length);
    const angle = index * GOLDEN_ANGLE;
    return { x: center.x + distance * Math.cos(angle), y: center.y + distance * Math.sin(angle) };
  });
  const places = new Map(nodes.map((node, index) => [node, points[index]]));
  const informed = points.filter((_, index) => learned[index] <= elapsed);

  const stride = Math.ceil(messages.length / SCALE_LINES_MAX);
  const sample = messages.filter((it, at) => at % stride === 0 && it.start - start <= elapsed);
  const lines = sample.map((message) => {
    const from = places.get(message.from) ?? center;
    const fraction = Math.min(1, (start + elapsed - message.start) / (message.end - message.start));
    const to = pointBetween(from, places.get(message.to) ?? center, fraction);
    return `M${from.x} ${from.y}L${to.x} ${to.y}`;
  });

  const drawDots = (/** @type {Point[]} */ dots, /** @type {string} */ stroke) => {
    const d = dots.map(({ x, y }) => `M${x} ${y}h0.01`).join("");
    return svg("path", { d, stroke, "stroke-width": dotSize, "stroke-linecap": "round" });
  };
  const caption = `${formatCount(informed.length)} of ${formatCount(nodes.length)} know`;
  return [
    svg("path", { d: lines.join(""), stroke: "var(--ink)", "stroke-width": 0.4, opacity: 0.45 }),
    drawDots(points, "var(--wire)"),
    drawDots(informed, "var(--design)"),
    svgText(center.x, SCALE_DISK.captionY, caption, "small soft"),
  ];
}

/** @param {Cost} cost @param {Point} corner @param {number} width @param {number} fraction */
function drawCost({ label, text }, { x, y }, width, fraction) {
  const track = { x, y: y + 10, width, height: 7, rx: 2 };
  return [
    svgText(x, y, label, "start small"),
    svgText(x + width, y, text, "end small strong"),
    svg("rect", { ...track, fill: "var(--line)" }),
    svg("rect", { ...track, width: width * fraction, fill: "var(--design)" }),
  ];
}

/** @param {number} count */
export function formatCount(count) {
  return count.toLocaleString("en-US");
}

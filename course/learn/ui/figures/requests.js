// The cards that show a node's latest requests and their results.

/** @import { ClusterLayout, Seat } from "./cluster-layout.js" */
/** @import { Actor, Frame, Operation, Point } from "./view.js" */

import { REQUEST_HEIGHT, REQUEST_PITCH } from "./cluster-layout.js";
import { classNames, fitText, svg, svgText, textWidth, wrapText } from "./svg.js";
import { describeInWords, describeRequest, describeResult } from "./wording.js";

const REQUEST_PADDING = 10;
const REQUEST_WIDTH_MIN = 96;
const REQUEST_LINE = 16;
/** Keeps "x = 1" on one line. */
const BREAKABLE_SPACE = /(?<!=) (?!=)/;

/** Draws the requests from the oldest to the newest, followed by any vacant slots.
 * @param {Frame} frame @param {Actor} node @param {Seat} seat @param {ClusterLayout} layout */
export function drawRequests(frame, node, { client, room }, { history }) {
  if (!client) return null;

  const shown = selectRequests(frame, node, history);
  const widths = { min: history > 1 ? room : REQUEST_WIDTH_MIN, max: room };
  return Array.from({ length: history }, (_, slot) => {
    const center = { x: client.x, y: client.y + slot * REQUEST_PITCH };
    const card = shown[slot]
      ? drawRequest(frame, shown[slot], center, widths)
      : drawRequestCard(center, widths, "vacant", slot === 0 ? ["no requests"] : []);

    const after = shown[slot - 1]?.start ?? Infinity;
    const before = shown[slot]?.start ?? frame.time;
    const hasCrashed = frame.model.hasCrashed(node, after, before);
    const gap = center.y - REQUEST_PITCH / 2;
    return [card, hasCrashed && svgText(center.x, gap, `${node.name} crashed`, "small bad")];
  });
}

/** @param {Frame} frame @param {Actor} node @param {number} count */
function selectRequests({ model, time, since, marked }, node, count) {
  // A request appears while its message moves, which is just before its instant.
  const all = model.operationsAt(Math.ceil(time));

  // The operations of a new violation take precedence over later ones.
  const isCurrent = (/** @type {Operation} */ operation) => operation.end > since;
  const preferred = marked.some(isCurrent) ? marked : all.filter(isCurrent);
  const ranked = new Set([...all, ...preferred].filter((it) => it.node === node).reverse());
  return [...ranked].slice(0, count).sort((a, b) => a.indices[0] - b.indices[0]);
}

/** @param {Frame} frame @param {Operation} operation @param {Point} center
 * @param {{ min: number, max: number }} widths */
function drawRequest(frame, operation, center, widths) {
  const phrase = describeInWords(operation, frame.time);
  const request = describeRequest(operation);
  const result = describeMishap(frame, operation) ?? describeResult(operation, frame.time);

  const room = widths.max - REQUEST_PADDING;
  const lines = phrase
    ? wrapText(phrase.split(BREAKABLE_SPACE), room, 2)
    : [fitText(request, room, 12), fitText(result, room, 12, 600)];
  const className = classNames(
    !phrase && "exchange",
    operation.end > frame.since && frame.step > 0 && "recent",
    (operation.end > frame.time || operation.result !== "ok") && "unconfirmed",
    frame.marked.includes(operation) && "marked",
  );

  const card = drawRequestCard(center, widths, className, lines);
  card.prepend(svg("title", {}, phrase ?? `${request} → ${result}`));
  return card;
}

/** @param {Point} center @param {{ min: number, max: number }} widths @param {string} className
 * @param {string[]} lines */
function drawRequestCard({ x, y }, widths, className, lines) {
  const needed = lines.map((line) => textWidth(line, 12, 600) + 2 * REQUEST_PADDING);
  const width = Math.min(widths.max, Math.max(widths.min, ...needed));
  const box = { x: x - width / 2, y: y - REQUEST_HEIGHT / 2, width, height: REQUEST_HEIGHT, rx: 8 };

  const top = y - ((lines.length - 1) * REQUEST_LINE) / 2;
  const texts = lines.map((line, index) => svgText(x, top + index * REQUEST_LINE, line, "small"));
  return svg("g", { class: `request-card ${className}` }, svg("rect", box), texts);
}

/** Describes the lost or held message that has left a request without a result, if there is one.
 * @param {Frame} frame @param {Operation} operation */
function describeMishap({ model, time }, { node, start, end, result }) {
  if (end <= time && result !== "info") return null;

  const during = model.messages.filter(
    (it) => it.start >= start && it.start <= Math.min(end, time),
  );
  const client = during.find(({ from, to }) => from.role === "client" && to === node)?.from;
  const last = during.findLast(({ from, to }) => from === client || to === client);
  if (!last) return null;

  const kind = last.from === client ? "request" : "reply";
  if (last.loss && last.end <= time) return `${kind} lost`;
  return last.heldAt <= time && last.end > time ? `${kind} held` : null;
}

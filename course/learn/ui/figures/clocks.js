// The `clocks` view: a space-time diagram. The order of events comes from the messages, and never
// from their timestamps, so the reader can compare the two.

import { clamp, classNames, pointBetween, svg, svgLine, svgText, textWidth } from "./svg.js";

/** @import { RunModel } from "./model.js" */
/** @import { Actor, Drawing, Frame, Message, Point } from "./view.js" */

/**
 * The sending or the arrival of a letter.
 * @typedef {object} ClocksEvent
 * @property {Actor} node
 * @property {Message} message
 * @property {boolean} isSend
 * @property {number} time
 * @property {string} stamp
 * @property {number} slot Its position on the time axis, which skips idle periods.
 * @property {Set<ClocksEvent>} past The events that happened before it.
 */
/** @typedef {ReturnType<typeof clocksLayout>} ClocksLayout */

const CLOCKS_HEIGHT = 376;
const CLOCKS_TIMELINE_TOP = 24;
const CLOCKS_TIMELINE_LENGTH = 286;
/** Older events scroll out of view. */
const CLOCKS_SLOTS_MAX = 10;
const CLOCKS_SLOTS_MIN = 8;
/** Events on different nodes share a slot if they are at most this many µs apart. */
const CLOCKS_SIMULTANEOUS = 100;
const CLOCKS_STAMP_HEIGHT = 22;

/** The index of the selected event, until the run changes. @type {WeakMap<RunModel, number>} */
const clocksSelections = new WeakMap();

/** @param {Frame} frame @returns {Drawing} */
export function drawClocks(frame) {
  const { model, time, step, flights } = frame;
  const planned = clocksEvents(model, model.steps[step].end);
  const isInFlight = (/** @type {ClocksEvent} */ event) =>
    !event.isSend && flights.some((flight) => flight.message === event.message);
  const events = planned.filter((event) => event.time <= time && !isInFlight(event));
  const layout = clocksLayout(frame, planned);
  const visible = events.filter((event) => event.slot >= layout.firstSlot);

  // A selection changes the drawing in place, which keeps the keyboard focus.
  const shading = svg("g");
  const stamps = visible.map((event) => clocksStamp(event, layout));
  const select = (/** @type {ClocksEvent} */ selected) => {
    shading.replaceChildren(svg("g", {}, clocksShading(model, events, selected, layout)));
    for (const [index, event] of visible.entries()) {
      const relation = clocksRelation(event, selected);
      stamps[index].setAttribute("class", `stamp ${relation}`);
      stamps[index].setAttribute("aria-label", `${clocksDescribe(event)}: ${relation}`);
    }
  };
  for (const [index, event] of visible.entries()) {
    const choose = () => {
      clocksSelections.set(model, events.indexOf(event));
      select(event);
    };
    stamps[index].addEventListener("click", choose);
    stamps[index].addEventListener("focus", choose);
  }

  const violating = events.filter((event) => clocksIsMarked(frame, event.message));
  const recentCause = violating.includes(events[events.length - 1]) ? violating[0] : undefined;
  const selected = events[clocksSelections.get(model) ?? -1] ?? recentCause ?? events.at(-1);
  if (selected) select(selected);

  return {
    height: CLOCKS_HEIGHT,
    description: `A space-time diagram. ${visible.map(clocksDescribe).join("; ")}.`,
    shapes: [
      shading,
      model.nodes.map((node) => clocksTimeline(node, layout)),
      planned.map((event) => !event.isSend && clocksLetter(frame, planned, event, layout)),
      violating.map((event) => visible.includes(event) && clocksOutline(event, layout)),
      stamps,
      clocksLegend(frame, events[0]?.stamp.includes(","), violating),
    ],
  };
}

/** @param {RunModel} model @param {number} end @returns {ClocksEvent[]} */
export function clocksEvents(model, end) {
  const letters = model.messages.filter((it) => it.from.role === "node" && it.to.role === "node");
  const occurrences = letters
    .flatMap((message) => [
      { message, node: message.from, time: message.start, isSend: true },
      { message, node: message.to, time: message.loss ? Infinity : message.end, isSend: false },
    ])
    .filter(({ time }) => time <= end)
    .sort((a, b) => a.time - b.time);

  /** @type {ClocksEvent[]} */
  const events = [];
  for (const occurrence of occurrences) {
    const { message, node, time } = occurrence;
    const causes = [
      events.findLast((event) => event.node === node),
      events.find((event) => event.message === message),
    ].filter((cause) => cause !== undefined);
    const past = new Set(causes.flatMap((cause) => [cause, ...cause.past]));

    const last = events.at(-1);
    const earliestSlot = last ? last.slot + Number(time - last.time > CLOCKS_SIMULTANEOUS) : 0;
    const slot = Math.max(earliestSlot, ...causes.map((cause) => cause.slot + 1));

    const clock = JSON.parse(model.stateAt(node, time).fields.clock ?? "0");
    const counters = typeof clock === "number" ? [clock] : model.nodes.map((it) => clock[it.name]);
    events.push({ ...occurrence, past, slot, stamp: counters.map((it) => it ?? 0).join(",") });
  }
  return events;
}

/** @param {Frame} frame @param {ClocksEvent[]} events */
function clocksLayout({ model, width }, events) {
  const endSlot = Math.max(CLOCKS_SLOTS_MIN, (events.at(-1)?.slot ?? 0) + 1);
  const firstSlot = Math.max(0, endSlot - CLOCKS_SLOTS_MAX);

  /** Slots beyond either end of the timeline map to that end.
   * @param {{ node: Actor, slot: number }} event @returns {Point} */
  const locate = ({ node, slot }) => {
    const along = clamp((slot - firstSlot + 0.5) / (endSlot - firstSlot), 0, 1);
    const across = (model.nodes.indexOf(node) + 0.5) / model.nodes.length;
    return { x: across * width, y: CLOCKS_TIMELINE_TOP + along * CLOCKS_TIMELINE_LENGTH };
  };
  return { firstSlot, locate };
}

/** @param {ClocksEvent} event @param {ClocksEvent} selected */
function clocksRelation(event, selected) {
  if (event === selected) return "selected";
  if (selected.past.has(event)) return "before";
  return event.past.has(selected) ? "after" : "concurrent";
}

/** @param {ClocksEvent} event */
function clocksDescribe({ node, message, isSend, stamp }) {
  const action = isSend ? `sent to ${message.to.name}` : `received from ${message.from.name}`;
  return `${node.name} ${action} at ${stamp}`;
}

/** @param {Frame} frame @param {Message} message */
export function clocksIsMarked({ marked }, message) {
  return marked.some(
    ({ f, input }) => f === "post" && input.letter === JSON.parse(message.body).letter,
  );
}

/** Shades the parts of each timeline that are before and after the selected event.
 * @param {RunModel} model @param {ClocksEvent[]} events @param {ClocksEvent} selected
 * @param {ClocksLayout} layout */
function clocksShading(model, events, selected, { locate }) {
  return model.nodes.map((node) => {
    const own = events.filter((event) => event.node === node);
    const lastCause = own.findLast((event) => event === selected || selected.past.has(event));
    const firstEffect = own.find((event) => event === selected || event.past.has(selected));
    return [
      lastCause && svgLine(locate({ node, slot: -Infinity }), locate(lastCause), "past"),
      firstEffect && svgLine(locate(firstEffect), locate({ node, slot: Infinity }), "future"),
    ];
  });
}

/** @param {Actor} node @param {ClocksLayout} layout */
function clocksTimeline(node, { locate }) {
  const start = locate({ node, slot: -Infinity });
  const end = locate({ node, slot: Infinity });
  const label = { x: start.x, y: start.y - 13 };
  const tip = { x: end.x, y: end.y + 10 };
  return [svgText(label.x, label.y, node.name, "strong"), clocksArrow(start, tip, "timeline")];
}

/** Draws the arrow that leads to an arrival.
 * @param {Frame} frame @param {ClocksEvent[]} events @param {ClocksEvent} arrival
 * @param {ClocksLayout} layout */
function clocksLetter(frame, events, arrival, { firstSlot, locate }) {
  const { message } = arrival;
  const send = events.find((event) => event.message === message);
  const flight = frame.flights.find((it) => it.message === message);
  if (!send || arrival.slot < firstSlot || (!flight && arrival.time > frame.time)) return null;

  // The arrow stops at the edge of the arrival's stamp.
  const from = locate(send);
  const to = locate(arrival);
  const isMarked = clocksIsMarked(frame, message);
  const margin = isMarked ? 5 : 1;
  const covered = Math.min(
    (clocksStampWidth(arrival) / 2 + margin) / Math.abs(to.x - from.x),
    (CLOCKS_STAMP_HEIGHT / 2 + margin) / Math.abs(to.y - from.y),
  );
  const tip = pointBetween(from, to, (1 - covered) * (flight?.fraction ?? 1));
  return clocksArrow(from, tip, classNames("letter", isMarked && "violating"));
}

/** @param {Point} from @param {Point} to @param {string} className */
function clocksArrow(from, to, className) {
  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
  const transform = `translate(${to.x} ${to.y}) rotate(${degrees})`;
  const head = svg("path", { d: "M-7 -4L0 0L-7 4", transform });
  return svg("g", { class: className }, svgLine(from, to, ""), head);
}

/** @param {ClocksEvent} event @param {ClocksLayout} layout */
function clocksStamp(event, { locate }) {
  const center = locate(event);
  const width = clocksStampWidth(event);
  return svg(
    "g",
    { tabindex: 0, role: "button" },
    clocksBox(center, width + 20, CLOCKS_STAMP_HEIGHT + 10, "target"),
    clocksBox(center, width, CLOCKS_STAMP_HEIGHT, "face"),
    svgText(center.x, center.y, event.stamp, "small strong"),
  );
}

/** @param {ClocksEvent} event @param {ClocksLayout} layout */
function clocksOutline(event, { locate }) {
  const width = clocksStampWidth(event);
  return clocksBox(locate(event), width + 8, CLOCKS_STAMP_HEIGHT + 8, "violating");
}

/** @param {ClocksEvent} event */
function clocksStampWidth({ stamp }) {
  return Math.max(CLOCKS_STAMP_HEIGHT, textWidth(stamp, 12, 600) + 12);
}

/** @param {Point} center @param {number} width @param {number} height @param {string} className */
function clocksBox({ x, y }, width, height, className) {
  const corner = { x: x - width / 2, y: y - height / 2 };
  return svg("rect", { ...corner, width, height, rx: height / 2, class: className });
}

/** The last line describes a violation, because no event can cover it there.
 * @param {Frame} frame @param {boolean} hasVectors @param {ClocksEvent[]} violating */
function clocksLegend({ model, width }, hasVectors, [send, arrival]) {
  const relations = ["before", "selected", "after", "concurrent"];
  const textTotal = textWidth(relations.join(""), 12);
  const gap = Math.min(36, (width - textTotal) / relations.length);
  const y = CLOCKS_HEIGHT - 33;

  let x = (width - textTotal - gap * relations.length) / 2;
  const entries = relations.map((relation) => {
    const sample = svg("g", { class: relation }, clocksBox({ x: x + 8, y }, 12, 12, "face"));
    const label = svgText(x + 18, y, relation, "start small");
    x += textWidth(relation, 12) + gap;
    return [sample, label];
  });

  if (arrival) {
    const label = `✗ The letter left at ${send.stamp}, and arrived at ${arrival.stamp}.`;
    return [entries, svgText(width / 2, y + 22, label, "small bad strong")];
  }

  const names = model.nodes.map((node) => node.name).join(",");
  const stamps = hasVectors ? `Vectors list ${names}.` : "Numbers are timestamps.";
  return [entries, svgText(width / 2, y + 22, `${stamps} Select any event.`, "small soft")];
}

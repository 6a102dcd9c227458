// Three friends who exchange letters, and number every sending and arrival in their diaries.

/** @import { ClocksEvent } from "../figures/clocks.js" */
/** @import { Frame, Point, Scene } from "../figures/view.js" */

import { clocksEvents, clocksIsMarked } from "../figures/clocks.js";
import { pointBetween, svg, svgText, textWidth } from "../figures/svg.js";
import { columnCenter, groupAt, outline, paintScene, polyline, rectangle } from "./canvas.js";
import { drawBust, drawEnvelope, drawTag } from "./props.js";

const DIARIES = { height: 262, floor: 56, top: 92, pitch: 27, width: 76, footer: 249 };
/** Older events scroll out of view. */
const DIARY_ROWS = 6;
/** An envelope rests this far from its sender, so that two letters that cross are both visible. */
const ENVELOPE_REST = 40;

/** @type {Scene} */
export const LETTERS_SCENE = {
  draw(frame) {
    const { model, time, step, flights } = frame;
    const events = clocksEvents(model, model.steps[step].end);
    const firstSlot = Math.max(0, (events.at(-1)?.slot ?? 0) + 1 - DIARY_ROWS);
    const shown = events.filter(({ slot }) => slot >= firstSlot);
    const hasHappened = (/** @type {ClocksEvent} */ { isSend, message, time: at }) =>
      at <= time && (isSend || !flights.some((flight) => flight.message === message));
    const [send, arrival] = events.filter(({ message }) => clocksIsMarked(frame, message));
    const description = shown.map(describeDiaryEntry).join(" ");

    return paintScene(frame, { ...DIARIES, description }, (width) => {
      const locate = (/** @type {ClocksEvent} */ { node, slot }) => ({
        x: columnCenter(model.nodes.indexOf(node), model.nodes.length, width),
        y: DIARIES.top + (slot - firstSlot) * DIARIES.pitch,
      });
      const footer = { x: width / 2, y: DIARIES.footer };
      return [
        model.nodes.map((node, index) => {
          const x = columnCenter(index, model.nodes.length, width);
          return drawDiary(x, node.name, index, node === arrival?.node);
        }),
        shown.map((event) => event.isSend && drawPost(frame, event, shown, locate)),
        shown.filter(hasHappened).map((event) => drawPostmark(frame, event, locate(event))),
        arrival
          ? drawTag(footer, `Sent at ${send.stamp}, but received at ${arrival.stamp}`, "wrong")
          : svgText(footer.x, footer.y, describeNumbers(events), "tiny soft"),
      ];
    });
  },
  narrate({ model, time, step }) {
    if (step === 0) return "Ben and Cleo have written to each other, so both have counted to two.";

    const [send, arrival] = clocksEvents(model, time).slice(-2);
    const sending = `${send.node.name} sends a letter at ${send.stamp}`;
    const receipt = `${arrival.node.name} receives it at ${arrival.stamp}`;

    // A vector is not a number, and is never backward.
    const isBackward = Number(arrival.stamp) <= Number(send.stamp);
    return isBackward ? `${sending}, but ${receipt}!` : `${sending}, and ${receipt}.`;
  },
  fix: {
    label: "Fix it: catch up with the sender",
    apply: ([numbering]) => [Math.max(1, numbering)],
    explain: () =>
      "Each letter carries its number, and the receiver catches up with it before counting on.",
  },
};

/** @param {ClocksEvent} event */
function describeDiaryEntry({ node, message, isSend, stamp }) {
  const action = isSend ? `wrote to ${message.to.name}` : `heard from ${message.from.name}`;
  return `${node.name} ${action} at ${stamp}.`;
}

/** @param {ClocksEvent[]} events */
function describeNumbers(events) {
  const hasVectors = events[0].stamp.includes(",");
  return hasVectors ? "Each entry has Ann's, Ben's and Cleo's count." : "Time runs down the pages.";
}

/** @param {number} x @param {string} name @param {number} look @param {boolean} isPuzzled */
function drawDiary(x, name, look, isPuzzled) {
  const { floor, width, top, pitch } = DIARIES;
  const lines = Array.from({ length: DIARY_ROWS }, (_, row) => {
    return `M${6 - width / 2} ${top + (row - 0.5) * pitch}h${width - 12}`;
  });
  return groupAt(
    { x, y: 0 },
    "",
    drawBust({ x: 0, y: floor }, look, isPuzzled ? "sad" : "happy"),
    rectangle(
      -width / 2,
      floor + 2,
      width,
      top + (DIARY_ROWS - 0.5) * pitch - floor - 3,
      4,
      "sheet",
    ),
    svgText(0, floor + 13, name, "small strong"),
    outline(lines.join(""), "rule"),
  );
}

/** Draws a letter on its way from one diary to another.
 * @param {Frame} frame @param {ClocksEvent} send @param {ClocksEvent[]} events
 * @param {(event: ClocksEvent) => Point} locate */
function drawPost(frame, send, events, locate) {
  const { message } = send;
  const arrival = events.find((event) => event.message === message && !event.isSend);
  if (!arrival || send.time > Math.ceil(frame.time)) return null;

  // The arrow ends at the edge of the arrival's postmark.
  const [from, center] = [locate(send), locate(arrival)];
  const to = pointBetween(
    center,
    from,
    (postmarkRadius(arrival) + 2) / Math.abs(center.x - from.x),
  );
  const tone = clocksIsMarked(frame, message) ? "wrong" : "";
  const flight = frame.flights.find((it) => it.message === message);
  if (flight) {
    const place = pointBetween(from, to, flight.fraction);
    return [polyline([from, place], "trail"), drawEnvelope(place)];
  }

  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
  const transform = `translate(${to.x} ${to.y}) rotate(${degrees})`;
  const rest = ENVELOPE_REST / Math.abs(center.x - from.x);
  return [
    polyline([from, to], `trail ${tone}`),
    svg("path", { d: "M-6 -4L0 0L-6 4", transform, class: `trail ${tone}` }),
    drawEnvelope(pointBetween(from, center, rest), "", tone),
  ];
}

/** @param {Frame} frame @param {ClocksEvent} event @param {Point} center */
function drawPostmark(frame, event, center) {
  const radius = postmarkRadius(event);
  return groupAt(
    center,
    clocksIsMarked(frame, event.message) ? "wrong" : "stored",
    rectangle(-radius, -10, 2 * radius, 20, 10, "toned"),
    svgText(0, 0, event.stamp, "small strong inverse"),
  );
}

/** @param {ClocksEvent} event */
function postmarkRadius({ stamp }) {
  return Math.max(10, textWidth(stamp, 12, 600) / 2 + 5);
}

// The people and things that the scenes share. Whatever stands has its origin on the ground.

/** @import { Point, Shapes } from "../figures/view.js" */
/** @typedef {"calm" | "happy" | "sad"} Mood */
/** @typedef {"" | "right" | "wrong" | "faint"} Tone */

import { seriesColor, svg, svgText, textWidth } from "../figures/svg.js";
import { disk, groupAt, outline, rectangle } from "./canvas.js";

/** @type {Record<Mood, string>} */
const MOUTHS = { calm: "M-2 4.5h4", happy: "M-3 3.5q3 3.5 6 0", sad: "M-3 6q3 -3.5 6 0" };
const SKIN_COUNT = 3;
const AWNING_STRIPES = 6;

/** Draws the head and the body, which is 40 high.
 * @param {Point} waist @param {number} look Selects the colors. @param {Mood} mood
 * @param {Shapes} [hat] Relative to the center of the head. */
export function drawBust(waist, look, mood, hat) {
  const head = groupAt(
    { x: 0, y: -31 },
    "",
    disk(0, 0, 9.5, `skin-${look % SKIN_COUNT}`),
    outline("M-9.8 1a9.8 10.6 0 1 1 19.6 0q-1 -5 -5 -6q-7 3 -12 1q-2 2 -2.6 5z", "hair"),
    disk(-3.3, 0.5, 1.15, "hair"),
    disk(3.3, 0.5, 1.15, "hair"),
    outline(MOUTHS[mood], "mouth"),
    hat,
  );
  const body = svg("path", { d: "M-11 0v-12a11 10 0 0 1 22 0v12z", fill: seriesColor(look) });
  return groupAt(waist, "", body, head);
}

/** Draws a person who is 53 high. @param {Point} feet @param {number} look @param {Mood} mood */
export function drawPerson(feet, look, mood) {
  return groupAt(
    feet,
    "",
    svg("ellipse", { rx: 13, ry: 2.5, class: "shade" }),
    rectangle(-7, -14, 5.5, 14, 2, "steel"),
    rectangle(1.5, -14, 5.5, 14, 2, "steel"),
    drawBust({ x: 0, y: -12 }, look, mood),
  );
}

/** @param {Point} bottom @param {string} color */
export function drawSuitcase(bottom, color) {
  return groupAt(
    bottom,
    "",
    svg("path", { d: "M-2 -8v-2h4v2", fill: "none", stroke: color, "stroke-width": 1.2 }),
    svg("rect", { x: -5.5, y: -8, width: 11, height: 8, rx: 1.8, fill: color }),
    outline("M-3.4 -8h1v8h-1zM2.4 -8h1v8h-1z", "shade"),
  );
}

export function drawCap() {
  return [outline("M-10 -5l-1.5 -7q11.5 -4 23 0l-1.5 7z", "navy"), disk(0, -9.5, 1.7, "gold")];
}

/** @param {boolean} isCurrent */
export function drawCrown(isCurrent) {
  return outline("M-9 -7l-3 -13l7 5l5 -9l5 9l7 -5l-3 13z", isCurrent ? "gold crown" : "steel");
}

/** Draws a counter that is 32 high, with a nameplate.
 * @param {Point} bottom @param {number} width @param {string} name */
export function drawCounter(bottom, width, name) {
  return groupAt(
    bottom,
    "",
    rectangle(-width / 2 + 2, -29, width - 4, 29, 0, "wood"),
    rectangle(-width / 2 + 2, -28, width - 4, 3, 0, "shade"),
    rectangle(-width / 2, -32, width, 5, 2, "wood-top"),
    svgText(0, -12.5, name, "small strong on-wood"),
  );
}

/** Draws a stall that is 100 high, with an awning.
 * @param {Point} bottom @param {string} name @param {number} look
 * @param {Shapes} inside Relative to the top of the counter. */
export function drawBooth(bottom, name, look, inside) {
  const stripes = Array.from({ length: AWNING_STRIPES }, (_, index) => {
    const left = index * 14 - 42;
    const d = `M${left} -90l${6 - index * 2} -12h12L${left + 14} -90a7 6 0 0 1 -14 0`;
    return index % 2 ? outline(d, "canvas") : svg("path", { d, fill: seriesColor(look) });
  });
  return groupAt(
    bottom,
    "",
    rectangle(-36, -92, 72, 64, 0, "wood-top"),
    rectangle(-33, -92, 66, 64, 0, "interior"),
    stripes,
    groupAt({ x: 0, y: -28 }, "", inside),
    drawCounter({ x: 0, y: 0 }, 80, name),
  );
}

/** Draws a message. Without a label, it is a closed envelope.
 * @param {Point} center @param {string} label @param {Tone} tone */
export function drawEnvelope(center, label = "", tone = "") {
  const half = Math.max(10, textWidth(label, 11, 600) / 2 + 5);
  return groupAt(
    center,
    `envelope ${tone}`,
    rectangle(-half, -7.5, 2 * half, 15, 2.5, "sheet"),
    label ? svgText(0, 0, label, "tiny strong") : outline("M-9 -6l9 7l9 -7", "flap"),
  );
}

/** Draws a message that did not arrive. @param {Point} center @param {string} label */
export function drawLostEnvelope(center, label = "") {
  const envelope = svg(
    "g",
    { transform: "rotate(-7)" },
    drawEnvelope({ x: 0, y: 0 }, label, "wrong"),
  );
  const corner = { x: Math.max(10, textWidth(label, 11, 600) / 2 + 5) + 3, y: -6 };
  return groupAt(center, "", envelope, drawBadge(corner, false));
}

/** Draws a check mark or a cross. @param {Point} center @param {boolean} isRight */
export function drawBadge(center, isRight) {
  const d = isRight ? "M-3 0l2 2.5l4 -5" : "M-2.5 -2.5l5 5m0 -5l-5 5";
  return groupAt(
    center,
    isRight ? "right" : "wrong",
    disk(0, 0, 7, "toned rimmed"),
    outline(d, "sign"),
  );
}

/** Draws speech, with a tail that ends at `tip`.
 * @param {Point} tip @param {string} text @param {Tone} tone
 * @param {number} side 1 to the right of the speaker, and -1 to the left. */
export function drawBubble(tip, text, tone, side = 1) {
  const width = textWidth(text, 12, 600) + 12;
  const edge = side * (width - 12);
  const [right, left] = [6 * side, -6 * side];
  const sweep = Number(side > 0);
  const corner = (/** @type {number} */ x, /** @type {number} */ y) =>
    `a6 6 0 0 ${sweep} ${x} ${y}`;
  const d = `M0 0l${right} -5v-4${corner(right, -6)}h${edge}${corner(right, 6)}v10${corner(left, 6)}
    h${-edge}${corner(left, -6)}z`;
  const label = svgText(side * (6 + width / 2), -4, text, "small strong");
  return groupAt(tip, `bubble ${tone}`, outline(d, "sheet"), label);
}

/** Draws a word on a rounded background.
 * @param {Point} center @param {string} text @param {string} className */
export function drawTag(center, text, className) {
  const width = textWidth(text, 11, 600) + 14;
  const background = rectangle(-width / 2, -8.5, width, 17, 8.5, "toned");
  return groupAt(center, className, background, svgText(0, 0, text, "tiny strong inverse"));
}

/** Draws the frayed ends of a horizontal cable. @param {Point} center */
export function drawBreak(center) {
  return groupAt(
    center,
    "",
    rectangle(-13, -4, 26, 8, 0, "wall"),
    outline("M-14 0q6 0 8 7M14 0q-6 0 -8 -7", "cable"),
    outline("M-6 7l-3 4m3 -4l1 5m-1 -5l4 3M6 -7l3 -4m-3 4l-1 -5m1 5l-4 -3", "sparks"),
  );
}

/** Draws a cylinder that is 26 high. @param {Point} center @param {string} label */
export function drawDatabase(center, label) {
  return groupAt(
    center,
    "",
    outline("M-15 -9v18a15 4.5 0 0 0 30 0v-18z", "navy"),
    svg("ellipse", { cy: -9, rx: 15, ry: 4.5, class: "steel" }),
    svgText(0, 4, label, "strong on-dark"),
  );
}

/** Draws a locomotive that is 150 long. @param {Point} bottom The end of its nose. */
export function drawTrain(bottom) {
  return groupAt(
    bottom,
    "",
    [28, 44, 112, 128].map((x) => disk(x, -5, 5, "navy")),
    outline("M0 -14q8 -28 42 -28h102q6 0 6 6v30h-143q-8 0 -7 -8z", "carriage"),
    outline("M1 -17h149v5h-150z", "gold"),
    outline("M10 -25q9 -11 24 -12v12z", "glass"),
    [44, 70, 96, 122].map((x) => rectangle(x, -36, 20, 12, 3, "glass")),
  );
}

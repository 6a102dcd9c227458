// The station: a row of information desks on one cable, above the platforms.

/** @import { Actor, Frame, Message, Point, View } from "../figures/view.js" */
/** @import { Mood } from "./props.js" */
/** @import { Enquiry } from "./station-facts.js" */
/**
 * @typedef {object} Hall
 * @property {number} width
 * @property {boolean} isRoomy
 * @property {number} breakX The position of the cable's break, if it has one.
 * @property {(desk: Actor) => number} deskX
 */

import { ease, pointBetween, seriesColor, svgText } from "../figures/svg.js";
import { MIDWAY } from "../figures/timeline.js";
import { alongRoute, columnCenter, groupAt, outline, paintScene } from "./canvas.js";
import { polyline, rectangle, requestsOf } from "./canvas.js";
import { drawBadge, drawBreak, drawBubble, drawBust, drawCap, drawCounter } from "./props.js";
import { drawDatabase, drawEnvelope, drawLostEnvelope, drawPerson } from "./props.js";
import { drawSuitcase, drawTag, drawTrain } from "./props.js";
import { boardOf, breakOf, currentChange, databaseOf, enquiriesOf } from "./station-facts.js";
import { isOutdated, participantsOf } from "./station-facts.js";

/** The levels of the station's parts, from the top. */
const STATION = { cable: 22, board: 36, floor: 140, database: 164, sign: 194, rail: 248, end: 264 };
/** More desks get narrower furniture. */
const ROOMY_DESKS_MAX = 3;
/** Earlier travellers have left a platform. */
const TRAVELLERS_MAX = 5;
const TRAVELLER_PITCH = 33;

/** @type {View} */
export function drawStation(frame) {
  const { nodes } = frame.model;
  const enquiries = enquiriesOf(frame);
  const canvas = { height: STATION.end, floor: STATION.floor, description: describeStation(frame) };

  return paintScene(frame, canvas, (width) => {
    // In a full row, the last clerk needs room to speak.
    const isRoomy = nodes.length <= ROOMY_DESKS_MAX;
    const rowWidth = isRoomy ? width : width - 12;
    /** @type {Hall} */
    const hall = {
      width,
      isRoomy,
      deskX: (desk) => columnCenter(nodes.indexOf(desk), nodes.length, rowWidth),
      breakX: (breakOf(frame) / nodes.length) * rowWidth,
    };
    return [
      drawCable(frame, hall),
      databaseOf(frame) && drawDatabaseLinks(frame, hall),
      frame.figure.view === "quorums" && drawParticipants(frame, hall),
      nodes.map((desk) => drawDesk(frame, hall, desk)),
      drawAnswers(frame, hall, enquiries),
      drawPlatforms(frame, hall, enquiries),
      drawNews(frame, hall),
    ];
  });
}

/** @param {Frame} frame */
function describeStation(frame) {
  const { nodes } = frame.model;
  const boards = nodes.map(
    (desk) => `desk ${desk.name} shows ${boardOf(frame, desk) ?? "nothing"}`,
  );
  const platform = currentChange(frame)?.input[1];
  const gap = breakOf(frame);
  return [
    `A station, where ${boards.join(", ")}.`,
    platform && `The train is at platform ${platform}.`,
    gap && `The cable is cut between ${nodes[gap - 1].name} and ${nodes[gap].name}.`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** @param {Frame} frame @param {Hall} hall */
function drawCable(frame, { breakX, deskX }) {
  const { nodes } = frame.model;
  const { cable, board } = STATION;
  const [first, ...others] = nodes.map(deskX);
  const last = others.pop() ?? first;
  const gap = breakOf(frame);
  return [
    outline(`M${first} ${board}V${cable + 8}q0 -8 8 -8H${last - 8}q8 0 8 8V${board}`, "cable"),
    others.map((x) => outline(`M${x} ${cable}V${board}`, "cable")),
    gap > 0 && drawBreak({ x: breakX, y: cable }),
  ];
}

/** @param {Frame} frame @param {Hall} hall @param {Actor} desk */
function drawDesk(frame, { isRoomy, deskX }, desk) {
  const x = deskX(desk);
  const width = isRoomy ? 72 : 58;
  const platform = boardOf(frame, desk);
  const isStale = frame.progress === 1 && isOutdated(frame, platform);

  // A desk that always asks the database has nothing to show.
  const board = groupAt(
    { x, y: STATION.board },
    isStale ? "board wrong" : "board",
    rectangle(-width / 2, 0, width, 40, 5, "display"),
    svgText(0, 10, isStale ? "Outdated" : "Platform", "fine"),
    svgText(0, 27, String(platform ?? "?"), "digits"),
  );
  return [
    board,
    drawBust({ x, y: STATION.floor - 17 }, frame.model.nodes.indexOf(desk), "calm", drawCap()),
    drawCounter({ x, y: STATION.floor + 4 }, width + 4, `Desk ${desk.name}`),
  ];
}

/** @param {Frame} frame @param {Hall} hall @param {Enquiry[]} enquiries */
function drawAnswers(frame, { width, isRoomy, deskX }, enquiries) {
  const recent = enquiries.filter(
    ({ read, state }) => read.start > frame.since && state !== "waiting",
  );
  return recent.map(({ desk, state, platform }) => {
    const side = isRoomy && deskX(desk) > width * 0.7 ? -1 : 1;
    const tip = { x: deskX(desk) + side * 12, y: 97 };
    if (state === "unanswered") return drawBubble(tip, isRoomy ? "Sorry…" : "…", "faint", side);
    const text = isRoomy ? `Go to ${platform}` : `${platform}`;
    return drawBubble(tip, text, state === "right" ? "right" : "wrong", side);
  });
}

/** @param {Frame} frame @param {Hall} hall */
function drawDatabaseLinks(frame, hall) {
  const { model, time } = frame;
  const database = databaseOf(frame);
  const stored = model.messages.findLast(
    ({ to, name, end }) => to === database && name === "write" && end <= time,
  );
  const center = { x: hall.width / 2, y: STATION.database };
  return [
    model.nodes.map((desk) => polyline(databaseRoute(hall, desk), "cable thin")),
    drawDatabase(center, stored ? platformIn(stored) : ""),
    svgText(center.x + 20, center.y + 10, "Database", "start tiny soft"),
  ];
}

/** @param {Hall} hall @param {Actor} desk */
function databaseRoute({ width, deskX }, desk) {
  const y = STATION.database - 3;
  return [
    { x: deskX(desk), y: STATION.floor },
    { x: deskX(desk), y },
    { x: width / 2, y },
  ];
}

/** Marks the desks that confirmed the last change, and those that gave the last answer since.
 * @param {Frame} frame @param {Hall} hall */
function drawParticipants(frame, { deskX }) {
  const write = requestsOf(frame, "write").at(-1);
  const read = requestsOf(frame, "read").findLast(({ start }) => start > (write?.start ?? 0));
  if (!write || write.start <= frame.model.steps[0].end) return null;

  /** @param {Actor} desk @param {number} row */
  const under = (desk, row) => ({ x: deskX(desk), y: STATION.floor + 16 + row * 19 });
  const hasFailed = write.end <= frame.time && write.result !== "ok";
  return [
    hasFailed && write.node && drawTag(under(write.node, 0), "failed", "wrong"),
    participantsOf(frame, write).map((desk) => drawTag(under(desk, 0), "stored", "stored")),
    participantsOf(frame, read).map((desk) => drawTag(under(desk, 1), "asked", "asked")),
  ];
}

/** Draws the messages that are moving, and the last change that the broken cable has lost.
 * @param {Frame} frame @param {Hall} hall */
function drawNews(frame, hall) {
  const { model, time, flights } = frame;
  const gap = breakOf(frame);

  const moving = flights.map(({ message, fraction }) => {
    const { from, to, loss } = message;
    if (from.role === "client" || to.role === "client") return null;

    const share = loss ? fraction / MIDWAY : fraction;
    return drawEnvelope(alongRoute(routeOfNews(hall, message), share), platformIn(message));
  });

  const cutAt = model.cuts.findLast((cut) => cut.time <= time)?.time ?? 0;
  const lost = model.messages.findLast(
    (it) => it.loss === "cut" && it.end > cutAt && it.end <= time && platformIn(it),
  );
  if (!gap || !lost) return moving;

  // Without room between the boards, the envelope stays on its sender's side of the break.
  const side = Math.sign(hall.deskX(lost.from) - hall.breakX);
  const place = hall.isRoomy
    ? { x: hall.breakX, y: STATION.cable + 28 }
    : { x: hall.breakX + side * 30, y: STATION.cable - 2 };
  return [moving, drawLostEnvelope(place, platformIn(lost))];
}

/** The route of a lost message ends at the cable's break.
 * @param {Hall} hall @param {Message} message */
function routeOfNews(hall, { from, to, loss }) {
  if (to.role === "service") return databaseRoute(hall, from);
  if (from.role === "service") return databaseRoute(hall, to).reverse();

  const [start, end] = [from, to].map((desk) => [
    { x: hall.deskX(desk), y: STATION.board },
    { x: hall.deskX(desk), y: STATION.cable },
  ]);
  return [...start, ...(loss ? [{ x: hall.breakX, y: STATION.cable }] : end.reverse())];
}

/** Returns the platform that a message announces, or "". @param {Message} message */
export function platformIn({ body }) {
  return String(JSON.parse(body).value ?? "");
}

/** Draws the train on the right, and on the left the platform to which travellers were misled.
 * @param {Frame} frame @param {Hall} hall @param {Enquiry[]} enquiries */
function drawPlatforms(frame, hall, enquiries) {
  const current = currentChange(frame);
  const [left, right] = [hall.width * 0.25, hall.width * 0.75];
  const isCurrent = (/** @type {Enquiry} */ { read }) => read.start > (current?.start ?? 0);

  const misled = enquiries.filter(({ state }) => state === "wrong");
  const emptyPlatform = misled.at(-1)?.platform;
  const hasStranded = emptyPlatform !== undefined && emptyPlatform !== current?.input[1];
  const stranded = misled.filter(({ platform }) => hasStranded && platform === emptyPlatform);
  const boarding = enquiries.filter((it) => it.state === "right" && isCurrent(it));

  const last = enquiries.at(-1);
  const isAsking = last?.state === "waiting";
  const isUnanswered = last?.state === "unanswered" && isCurrent(last);
  const isIdle = !hasStranded && !isAsking && (isUnanswered || boarding.length === 0);
  const idler = { x: left - 56, y: STATION.rail + 13 };
  const isAlone = stranded.length === 1 && frame.epilogue === 1;
  return [
    drawTrack(right, current ? `Platform ${current.input[1]}` : ""),
    current && drawTrain({ x: right - 75, y: STATION.rail }),
    drawTravellers(frame, hall, boarding, right),
    hasStranded && [
      drawTrack(left, `Platform ${emptyPlatform}`),
      drawTravellers(frame, hall, stranded, left),
      isAlone && drawBubble({ x: left - 45, y: 224 }, "No train!", "wrong"),
    ],
    isAsking && drawTraveller(askingPlace(hall, last.desk), 3, "calm"),
    isIdle && [
      drawTraveller(idler, 3, isUnanswered ? "sad" : "calm"),
      drawBubble({ x: idler.x + 13, y: 221 }, isUnanswered ? "No answer!" : "Which platform?", ""),
    ],
  ];
}

/** @param {number} x @param {string} name */
function drawTrack(x, name) {
  const sleepers = Array.from({ length: 14 }, (_, index) => `M${index * 12 - 80} 2h5v3h-5z`);
  return [
    groupAt({ x, y: STATION.rail }, "", outline(`M-82 0h164v2h-164z${sleepers.join("")}`, "steel")),
    rectangle(x - 82, STATION.rail + 6, 164, 10, 0, "stone-dark"),
    rectangle(x - 82, STATION.rail + 6, 164, 2, 0, "gold"),
    name && [
      rectangle(x - 46, STATION.sign - 9, 92, 18, 3, "navy"),
      svgText(x, STATION.sign, name, "small strong on-dark"),
    ],
  ];
}

/** Those who have just been answered walk from their desks to a platform.
 * @param {Frame} frame @param {Hall} hall @param {Enquiry[]} enquiries @param {number} center */
function drawTravellers(frame, hall, enquiries, center) {
  return enquiries.slice(-TRAVELLERS_MAX).map(({ read, desk, state }, index) => {
    const isRight = state === "right";
    const offset = (index * TRAVELLER_PITCH - 58) * (isRight ? -1 : 1);
    const place = { x: center + offset, y: STATION.rail + 13 };
    const walked = read.start > frame.since ? ease(frame.epilogue) : 1;
    const feet = pointBetween(askingPlace(hall, desk), place, walked);
    if (walked < 1) return drawTraveller(feet, index + 3, "calm");

    const badge = drawBadge({ x: feet.x, y: feet.y - 22 }, isRight);
    return [drawTraveller(feet, index + 3, isRight ? "happy" : "sad"), badge];
  });
}

/** @param {Hall} hall @param {Actor} desk */
function askingPlace({ deskX }, desk) {
  return { x: deskX(desk) - 20, y: STATION.floor + 44 };
}

/** @param {Point} feet @param {number} look @param {Mood} mood */
function drawTraveller(feet, look, mood) {
  return [
    drawPerson(feet, look, mood),
    drawSuitcase({ x: feet.x + 16, y: feet.y }, seriesColor(1)),
  ];
}

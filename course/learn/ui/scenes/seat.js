// The last seat on a train, its two buyers, and each office's book of sales.

/** @import { Actor, Frame, Operation, Point, Scene } from "../figures/view.js" */

import { ease, pointBetween, svgText } from "../figures/svg.js";
import { columnCenter, groupAt, outline, paintScene, rectangle, requestsOf } from "./canvas.js";
import { drawOffices, leadersOf, OFFICES } from "./offices.js";
import { drawBubble, drawBust, drawPerson } from "./props.js";

const SEAT = { height: 268, book: 150, ground: 260 };
/** The buyers, by the value that a sale stores, from 1. */
const BUYERS = ["Ann", "Ben"];

/** @type {Scene} */
export const SEAT_SCENE = {
  draw(frame) {
    const sale = saleOf(frame);
    const owner = sale ? buyerOf(sale) : "nobody";
    const description = `Three ticket offices, which have sold the last seat to ${owner}.`;
    return paintScene(frame, { ...SEAT, floor: OFFICES.floor, description }, (width) => [
      drawOffices(frame, width, () => ""),
      frame.model.nodes.map((office, index) =>
        drawBook(frame, office, columnCenter(index, 3, width)),
      ),
      drawSeat({ x: width / 2, y: SEAT.ground }),
      BUYERS.map((name, index) => drawBuyer(frame, name, index, width)),
    ]);
  },
  narrate(frame) {
    const { model, step, time, since } = frame;
    const [leader] = leadersOf(frame);
    const sale = saleOf(frame);
    if (step === 0) return `Office ${leader.name} leads. One seat is left, and two people want it.`;
    if (model.outcome.isOver && time === model.steps.at(-1)?.end) {
      return sale ? `The seat was sold once, to ${buyerOf(sale)}.` : "The seat was never sold.";
    }

    const request = requestsOf(frame, "cas").find(({ start }) => start > since);
    if (request && sale) {
      const [seller, owner] = [request.node?.name, buyerOf(sale)];
      return request === sale
        ? `${seller} sells the seat to ${owner}, once another office has also written it down.`
        : `${seller} refuses this sale, because its book says that ${owner} has the seat.`;
    }

    const crashed = model.nodes.find((office) => model.hasCrashed(office, since, time));
    if (!crashed) return "One office is not a majority, so nobody leads, and nothing is sold.";

    const sequel = leader ? `The others elect ${leader.name}.` : "The last one cannot win alone.";
    return `Office ${crashed.name} crashes. ${sequel}`;
  },
};

/** Returns the sale that has succeeded, if any. @param {Frame} frame */
function saleOf(frame) {
  return requestsOf(frame, "cas").find(({ result, end }) => result === "ok" && end <= frame.time);
}

/** @param {Operation} request */
function buyerOf({ input: [, [, buyer]] }) {
  return BUYERS[buyer - 1];
}

/** Draws the office's record of the seat.
 * @param {Frame} frame @param {Actor} office @param {number} x */
function drawBook(frame, office, x) {
  const { model, time } = frame;
  const sale = requestsOf(frame, "cas").find(({ result }) => result === "ok");

  // A leader appends a request to its log on arrival, which reveals the index of the entry.
  const index = sale?.node ? model.stateAt(sale.node, sale.start).fields.last : Infinity;
  const hasSale = office.states.some((state) => state.time <= time && state.fields.last >= index);
  return groupAt(
    { x, y: SEAT.book },
    "",
    rectangle(-44, 0, 88, 38, 3, "sheet"),
    outline("M-41 0h3v38h-3q-3 0 -3 -3v-32q0 -3 3 -3z", "navy"),
    svgText(3, 11, "Last seat", "tiny soft"),
    svgText(3, 27, sale && hasSale ? buyerOf(sale) : "free", hasSale ? "strong good" : ""),
  );
}

/** @param {Point} bottom */
function drawSeat(bottom) {
  return groupAt(
    bottom,
    "",
    outline("M-3 -14h6v11h11v3h-28v-3h11z", "steel"),
    rectangle(-19, -62, 38, 46, 9, "carriage"),
    rectangle(-10, -62, 20, 11, 2, "canvas"),
    rectangle(-21, -21, 42, 10, 4, "carriage"),
    rectangle(-19, -22, 38, 2, 0, "shade"),
    rectangle(-26, -33, 7, 20, 3, "navy"),
    rectangle(19, -33, 7, 20, 3, "navy"),
  );
}

/** @param {Frame} frame @param {string} name @param {number} index @param {number} width */
function drawBuyer(frame, name, index, width) {
  const side = index === 0 ? -1 : 1;
  const feet = { x: width / 2 + side * 62, y: SEAT.ground };
  const tip = { x: feet.x + side * 13, y: feet.y - 38 };
  const sale = saleOf(frame);

  if (sale && buyerOf(sale) === name) {
    const seat = { x: width / 2, y: SEAT.ground - 19 };
    const walked = sale.start > frame.since ? ease(frame.epilogue) : 1;
    if (walked < 1) {
      return drawPerson(pointBetween(feet, { ...seat, y: feet.y }, walked), index + 3, "happy");
    }
    return [
      drawBust(seat, index + 3, "happy"),
      drawBubble({ x: seat.x + side * 22, y: tip.y - 4 }, `${name}: Mine!`, "right", side),
    ];
  }

  const isRefused = requestsOf(frame, "cas").some(
    (request) =>
      buyerOf(request) === name && request.result === "fail" && request.end <= frame.time,
  );
  return [
    drawPerson(feet, index + 3, isRefused ? "sad" : "calm"),
    drawBubble(tip, isRefused ? "Sold out" : `I'm ${name}`, "", side),
  ];
}

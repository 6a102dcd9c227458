// Three ticket offices with a cable between every two, for the election and the last seat.

/** @import { Actor, Frame, Message, Point } from "../figures/view.js" */

import { svgText } from "../figures/svg.js";
import { alongRoute, columnCenter, outline, polyline, rectangle } from "./canvas.js";
import { drawBooth, drawBreak, drawBust, drawCap, drawCrown, drawEnvelope } from "./props.js";

export const OFFICES = { farCable: 22, nearCable: 96, floor: 140 };

/** @param {Frame} frame @param {number} width
 * @param {(message: Message) => string} labelOf The text on a message's envelope. */
export function drawOffices(frame, width, labelOf) {
  const { model, time, flights } = frame;
  const [first, middle, last] = model.nodes;
  const routeOf = (/** @type {Actor} */ from, /** @type {Actor} */ to) =>
    officeRoute(model.nodes.indexOf(from), model.nodes.indexOf(to), width);

  const internal = flights.filter(({ message: { from, to } }) => from.role === to.role);
  return [
    [routeOf(first, middle), routeOf(middle, last), routeOf(first, last)].map((route) =>
      polyline(route, "cable"),
    ),
    model.isCut(first, last, time) && drawBreak({ x: width / 2, y: OFFICES.farCable }),
    model.nodes.map((office, index) => drawOffice(frame, office, index, width)),
    internal.map(({ message, fraction }) =>
      drawEnvelope(alongRoute(routeOf(message.from, message.to), fraction), labelOf(message)),
    ),
  ];
}

/** Returns the offices that are running and consider themselves leaders. @param {Frame} frame */
export function leadersOf({ model, time }) {
  return model.nodes.filter((office) => {
    const { life, fields } = model.stateAt(office, time);
    return life === "up" && fields.role === "leader";
  });
}

/** @param {Frame} frame @param {Actor} office @returns {number} */
export function termOf({ model, time }, office) {
  return model.stateAt(office, time).fields.term ?? 0;
}

/** @param {number} from @param {number} to @param {number} width @returns {Point[]} */
function officeRoute(from, to, width) {
  const [start, end] = [from, to].map((index) => columnCenter(index, 3, width));
  const { farCable, nearCable } = OFFICES;
  if (Math.abs(from - to) === 1) return [start, end].map((x) => ({ x, y: nearCable }));
  return [
    { x: start, y: farCable + 22 },
    { x: start, y: farCable },
    { x: end, y: farCable },
    { x: end, y: farCable + 22 },
  ];
}

/** @param {Frame} frame @param {Actor} office @param {number} index @param {number} width */
function drawOffice(frame, office, index, width) {
  const { model, time } = frame;
  const bottom = { x: columnCenter(index, 3, width), y: OFFICES.floor + 4 };
  const name = `Office ${office.name}`;
  if (model.stateAt(office, time).life !== "up") {
    return drawBooth(bottom, name, index, drawShutter());
  }

  // A leader that has missed a later election keeps a dull crown.
  const isLeader = leadersOf(frame).includes(office);
  const isCurrent = model.nodes.every((other) => termOf(frame, other) <= termOf(frame, office));
  const hat = isLeader ? drawCrown(isCurrent) : drawCap();
  return drawBooth(
    bottom,
    name,
    index,
    drawBust({ x: 0, y: 4 }, index, isLeader ? "happy" : "calm", hat),
  );
}

function drawShutter() {
  return [
    rectangle(-33, -55, 66, 55, 0, "steel"),
    outline("M-33 -46h66v1h-66zM-33 -37h66v1h-66zM-33 -19h66v1h-66zM-33 -10h66v1h-66z", "shade"),
    rectangle(-31, -37, 62, 18, 3, "toned wrong"),
    svgText(0, -28, "Crashed", "tiny strong inverse"),
  ];
}

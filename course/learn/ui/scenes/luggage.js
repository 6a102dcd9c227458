// Sixty bags in the storerooms of a left-luggage office, below the rule that places them.

/** @import { RingKey, RingPlacement } from "../figures/ring.js" */
/** @import { Frame, Point, Scene } from "../figures/view.js" */

import { RING_SIZE, ringChange, ringColor, ringKeys, ringPoint } from "../figures/ring.js";
import { pointBetween, svg, svgText } from "../figures/svg.js";
import { columnCenter, disk, groupAt, outline, paintScene, rectangle } from "./canvas.js";
import { drawSuitcase } from "./props.js";

const LUGGAGE = { height: 262, floor: 238, roof: 128, rule: 62, radius: 42 };
const STOREROOMS = ["a", "b", "c", "d", "e"];
const SHELF = { bags: 4, pitch: 13.5, height: 12, room: 88 };

/** @type {Scene} */
export const LUGGAGE_SCENE = {
  draw(frame) {
    const { change, bags, movers } = luggageOf(frame);
    const { before, after } = change;
    const movedCount = bags.filter(({ moved }) => moved > 0).length;
    const description = `${bags.length} bags in ${after.servers.length} storerooms. \
${movers.length} have changed rooms.`;

    return paintScene(frame, { ...LUGGAGE, description }, (width) => {
      const counter = { x: width * 0.73, y: LUGGAGE.rule };
      const tone = movers.length > bags.length / 2 ? "bad" : "good";
      return [
        drawPlacementRule({ x: width * 0.26, y: LUGGAGE.rule }, after, bags),
        before === after
          ? svgText(counter.x, counter.y - 8, `${bags.length} bags`, "headline")
          : svgText(
              counter.x,
              counter.y - 8,
              `${movedCount} of ${bags.length}`,
              `headline ${tone}`,
            ),
        svgText(counter.x, counter.y + 16, before === after ? "all in place" : "bags had to move"),
        STOREROOMS.map((room) => {
          const count = bags.filter((bag) => (bag.moved > 0 ? bag.to : bag.from) === room).length;
          const x = storeroomX(room, width);
          return drawStoreroom(x, room, after.servers.includes(room), count);
        }),
        bags.map((bag) => drawBag(bag, bags, width)),
      ];
    });
  },
  narrate(frame) {
    const { change, movers } = luggageOf(frame);
    const { before, after } = change;
    if (frame.step === 0) return "Four rooms are open. A fair share for a fifth would be 12 bags.";

    const count = after.servers.length;
    const earlier = luggageOf({ ...frame, step: frame.step - 1 }).change.after;
    if (earlier.servers.length === count) return `${count} rooms are open already.`;

    const stays = (/** @type {string} */ room) =>
      before.servers.includes(room) && after.servers.includes(room);
    const needless = movers.filter(({ from, to }) => stays(from) && stays(to)).length;
    const opening = `With ${count} rooms, ${movers.length} bags move`;
    if (needless > 0) return `${opening}. ${needless} of them go between rooms that stay open.`;

    const direction = count > before.servers.length ? "into a new" : "out of a closed";
    return `${opening}, all of them ${direction} room.`;
  },
  fix: {
    label: "Fix it: place the bags on a ring",
    apply: ([rule]) => [Math.max(1, rule)],
    explain: () =>
      "Each room owns a part of a ring. Opening or closing it affects only the bags in that part.",
  },
};

/** @param {Frame} frame */
function luggageOf(frame) {
  const change = ringChange(frame);
  const bags = ringKeys(frame.model, change);
  return { change, bags, movers: bags.filter(({ from, to }) => from !== to) };
}

/** @param {Point} center @param {RingPlacement} placement @param {RingKey[]} bags */
function drawPlacementRule(center, { servers, points }, bags) {
  if (points.length === 0) {
    return groupAt(
      center,
      "board",
      rectangle(-72, -28, 144, 56, 5, "display"),
      svgText(0, -13, "A bag's room is", "fine"),
      svgText(0, 9, `number % ${servers.length}`, "formula"),
    );
  }

  const { radius } = LUGGAGE;
  const ring = { ...center, radius };
  const arcs = points.map(({ server, position }, index) => {
    const start =
      index > 0 ? points[index - 1].position : points[points.length - 1].position - RING_SIZE;
    const [from, to] = [ringPoint(ring, start), ringPoint(ring, position)];
    const isLarge = Number(position - start > RING_SIZE / 2);
    const d = `M${from.x} ${from.y}A${radius} ${radius} 0 ${isLarge} 1 ${to.x} ${to.y}`;
    return svg("path", { d, class: "ring-part", stroke: ringColor(server) });
  });
  const dots = bags.map(({ position, moved }) => {
    const { x, y } = ringPoint(ring, position, -11);
    return disk(x, y, 2, moved > 0 ? "toned wrong" : "steel");
  });
  const hasOnePointEach = points.length === servers.length;
  const labels = points.map(({ server, position }, index) => {
    const isCrowded = index > 0 && position - points[index - 1].position < RING_SIZE / 20;
    return hasOnePointEach && drawRoomSign(ringPoint(ring, position, isCrowded ? 20 : 4), server);
  });
  return [arcs, dots, labels, svgText(center.x, center.y, "ring ↻", "tiny soft")];
}

/** @param {string} room @param {number} width */
function storeroomX(room, width) {
  return 3 + columnCenter(STOREROOMS.indexOf(room), STOREROOMS.length, width - 6);
}

/** @param {Point} center @param {string} room */
function drawRoomSign({ x, y }, room) {
  return [
    svg("circle", { cx: x, cy: y, r: 8.5, fill: ringColor(room), class: "rimmed" }),
    svgText(x, y, room.toUpperCase(), "tiny strong inverse"),
  ];
}

/** @param {number} x @param {string} room @param {boolean} isOpen @param {number} count */
function drawStoreroom(x, room, isOpen, count) {
  const { roof, floor } = LUGGAGE;
  const walls = `M-31 ${floor}V${roof + 16}l31 -16l31 16V${floor}z`;
  const label = svgText(0, floor + 12, isOpen ? `${count} bags` : "closed", "tiny");
  if (!isOpen) return groupAt({ x, y: 0 }, "", outline(walls, "trail ahead"), label);

  const eaves = `M-33 ${roof + 17}l33 -17l33 17`;
  return groupAt(
    { x, y: 0 },
    "",
    outline(walls, "sheet"),
    svg("path", { d: eaves, class: "roof", stroke: ringColor(room) }),
    drawRoomSign({ x: 0, y: roof + 4 }, room),
    label,
  );
}

/** Draws a bag in its room, or on its way to another. Those that stay are at the bottom.
 * @param {RingKey} bag @param {RingKey[]} bags @param {number} width */
function drawBag(bag, bags, width) {
  const placeIn = (/** @type {"from" | "to"} */ end) => {
    const stored = bags.filter((other) => other[end] === bag[end]);
    stored.sort((a, b) => Number(a.from !== a.to) - Number(b.from !== b.to));
    const index = stored.indexOf(bag);
    const rowHeight = Math.min(SHELF.height, SHELF.room / Math.ceil(stored.length / SHELF.bags));
    const center = storeroomX(bag[end], width);
    return {
      x: center + ((index % SHELF.bags) - (SHELF.bags - 1) / 2) * SHELF.pitch,
      y: LUGGAGE.floor - 2 - Math.floor(index / SHELF.bags) * rowHeight,
    };
  };

  const { x, y } = pointBetween(
    placeIn("from"),
    placeIn("to"),
    bag.from === bag.to ? 1 : bag.moved,
  );
  const lift = 50 * Math.sin(Math.PI * bag.moved);
  return drawSuitcase({ x, y: y - lift }, bag.moved > 0 ? "var(--moved)" : "var(--steel)");
}

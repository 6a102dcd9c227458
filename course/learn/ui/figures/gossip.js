// The gossip view: each broadcast value is a color that spreads from node to node.

/** @import { Actor, Frame, Point, View } from "./view.js" */

import { describeNodes } from "./cluster.js";
import { drawDisk, drawLinks, drawTraffic } from "./network.js";
import { drawChip, spreadActors } from "./shapes.js";
import { fitText, seriesColor, svg, svgText } from "./svg.js";
import { describeResult, describeValue } from "./wording.js";

const GOSSIP_HEIGHT = 330;
/** The box around the centers of the nodes. */
const GOSSIP_AREA = { top: 30, height: 196, inset: 42 };
/** The legend has a row for each of the latest values. */
const GOSSIP_LEGEND = { top: 298, row: 20, rows: 2, widthMax: 420, textWidth: 214 };
/** A larger cluster has smaller disks. */
const GOSSIP_LARGE_DISKS_MAX = 9;

/** @type {View} */
export function drawGossip(frame) {
  const { model, time, width } = frame;
  const { top, height, inset } = GOSSIP_AREA;
  const center = { x: width / 2, y: top + height / 2 };
  const places = spreadActors(model.nodes, center, width - 2 * inset, height);
  const radius = model.nodes.length > GOSSIP_LARGE_DISKS_MAX ? 17 : 23;

  const broadcasts = model.operationsAt(time).filter((operation) => operation.f === "broadcast");
  const values = [...new Set(broadcasts.map((operation) => describeValue(operation.input)))];

  const shapes = [
    drawLinks(frame, places),
    drawTraffic(frame, places),
    [...places].map(([node, place]) => drawGossipNode(frame, node, place, radius, values)),
    [...places].map(([node, { x, y }]) => drawGossipRead(frame, node, { x, y: y + radius + 12 })),
    drawGossipLegend(frame, values),
  ];
  return { height: GOSSIP_HEIGHT, shapes, description: describeNodes(frame, ["data", "known"]) };
}

/** @param {Frame} frame @param {Actor} node @param {string[]} values @returns {string[]} */
function gossipValuesAt({ model, time }, node, values) {
  if (!model.stateAt(node, time).fields.known) return [];

  // A node with many values reports only their number. That confirms all of them or none, so it
  // keeps the values of its last list until it has caught up.
  const states = node.states.filter((state) => state.time <= time);
  const { data, known } = states[states.length - 1].fields;
  if (data === undefined && known >= values.length) return values;
  return String(states.findLast((state) => "data" in state.fields)?.fields.data).split(", ");
}

/** Draws a disk with one sector for each value.
 * @param {Frame} frame @param {Actor} node @param {Point} center @param {number} radius
 * @param {string[]} values */
function drawGossipNode(frame, node, { x, y }, radius, values) {
  const known = gossipValuesAt(frame, node, values);
  const sectors = values.map((value, index) => {
    if (!known.includes(value)) return null;

    const sector = {
      cx: x,
      cy: y,
      fill: "none",
      stroke: seriesColor(index),
      pathLength: values.length,
      "stroke-dasharray": `0 ${index} 1 ${values.length}`,
      transform: `rotate(-90 ${x} ${y})`,
    };
    return [
      svg("circle", { ...sector, r: radius / 2, "stroke-width": radius, opacity: 0.22 }),
      svg("circle", { ...sector, r: radius - 1, "stroke-width": radius / 4 }),
    ];
  });
  const name = svgText(x, y, node.name, "small strong");
  return drawDisk(frame, node, { x, y }, radius, [sectors, name]);
}

/** Labels the step's last read, or the one that the checker has rejected.
 * @param {Frame} frame @param {Actor} node @param {Point} center */
function drawGossipRead({ model, time, since, marked }, node, center) {
  const candidates = [...model.operationsAt(time), ...marked];
  const read = candidates.findLast(({ f, end }) => f === "read" && end > since);
  if (read?.node !== node) return null;

  const text = fitText(`read ${describeResult(read, time)}`, 2 * GOSSIP_AREA.inset);
  return drawChip(center, text, marked.includes(read) ? "differs" : "changed");
}

/** @param {Frame} frame @param {string[]} values */
function drawGossipLegend(frame, values) {
  const { model, time } = frame;
  const { top, row, rows, widthMax, textWidth } = GOSSIP_LEGEND;
  const width = Math.min(frame.width, widthMax);
  const left = (frame.width - width) / 2;

  const sent = model.messages.filter(
    ({ from, to, start }) => start <= time && from.role === "node" && to.role === "node",
  );
  const lost = sent.filter(({ loss, end }) => loss && loss !== "end" && end <= time);
  const traffic = `Messages: ${sent.length} sent, ${lost.length} lost`;

  const bars = values.slice(-rows).map((value, index) => {
    const informed = model.nodes.filter((it) => gossipValuesAt(frame, it, values).includes(value));
    const text = `Value ${value}: ${informed.length} of ${model.nodes.length} nodes know it`;
    const y = top + index * row;
    const track = { x: left + textWidth, y: y - 4, width: width - textWidth, height: 8, rx: 4 };
    const filled = (track.width * informed.length) / model.nodes.length;
    return [
      svgText(left, y, text, "start small"),
      svg("rect", { ...track, fill: "var(--line)" }),
      svg("rect", { ...track, width: filled, fill: seriesColor(values.indexOf(value)) }),
    ];
  });
  return [
    svgText(left, top - row, traffic, "start small soft"),
    values.length > 0 ? bars : svgText(left, top, "No value has been broadcast.", "start small"),
  ];
}

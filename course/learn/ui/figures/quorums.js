// The quorums view: the replicas of the last write and of the last read, as two sets.

/** @import { Places } from "./network.js" */
/** @import { Actor, Frame, Operation, Point, View } from "./view.js" */

import { describeNodes, fieldTone } from "./cluster.js";
import { drawDisk, drawLinks, drawTraffic } from "./network.js";
import { spreadActors } from "./shapes.js";
import { classNames, fitText, formatDuration, svg, svgText } from "./svg.js";
import { describeRequest, describeResult } from "./wording.js";

const QUORUMS_HEIGHT = 334;
/** The box around the centers of the nodes. */
const QUORUMS_AREA = { top: 70, height: 136, inset: 48 };
const QUORUMS_CARD = { top: 254, height: 58, widthMax: 220, gap: 8 };
const REPLICA_RADIUS = 26;
/** The radii differ, so that both outlines are visible around a shared replica. */
const QUORUM_KINDS = [
  { f: "write", title: "Write quorum", radius: 40 },
  { f: "read", title: "Read quorum", radius: 33 },
];

/** @type {View} */
export function drawQuorums(frame) {
  const { model, time, width } = frame;
  const { top, height, inset } = QUORUMS_AREA;
  const center = { x: width / 2, y: top + height / 2 };
  const places = spreadActors(model.nodes, center, width - 2 * inset, height);

  const operations = model.operationsAt(Math.ceil(time));
  const latest = QUORUM_KINDS.map(({ f }) => operations.findLast((it) => it.f === f));
  const quorums = latest.map((operation) => quorumOf(frame, operation));
  const rule = describeQuorumSizes(frame);
  const summary = summarizeQuorums(frame, quorums);

  const shapes = [
    svgText(center.x, 14, rule),
    QUORUM_KINDS.map(({ f, radius }, index) => drawQuorumSet(places, quorums[index], radius, f)),
    drawLinks(frame, places),
    drawTraffic(frame, places),
    [...places].map(([node, place]) => drawReplica(frame, node, place)),
    latest.map((operation, index) => drawQuorumCard(frame, operation, index)),
    svgText(center.x, QUORUMS_HEIGHT - 9, summary, "small soft"),
  ];
  const description = `${rule}. ${summary}. ${describeNodes(frame, ["data"])}`;
  return { height: QUORUMS_HEIGHT, shapes, description };
}

/** Returns the replicas that have confirmed a successful operation, including its coordinator.
 * @param {Frame} frame @param {Operation | undefined} operation */
function quorumOf({ model, time }, operation) {
  if (!operation?.node || operation.end > time || operation.result !== "ok") return [];

  const names = model.stateAt(operation.node, operation.end).fields.quorum?.split(", ") ?? [];
  return model.nodes.filter((node) => node === operation.node || names.includes(node.name));
}

/** @param {Frame} frame */
function describeQuorumSizes({ model: { nodes } }) {
  const sizes = nodes[0].states.find((state) => "R" in state.fields)?.fields;
  if (!sizes) return `N = ${nodes.length}`;

  const sum = sizes.R + sizes.W;
  if (sum > nodes.length) return `R + W = ${sum} > N = ${nodes.length}: overlap guaranteed`;
  return `R + W = ${sum} ≤ N = ${nodes.length}: no guaranteed overlap`;
}

/** @param {Frame} frame @param {Actor[][]} quorums */
function summarizeQuorums({ model, time }, [write, read]) {
  const completed = model.operations.filter((operation) => operation.end <= time);
  const failed = completed.filter((operation) => operation.result !== "ok");
  const failures = `Failed requests: ${failed.length} of ${completed.length}`;
  if (write.length === 0 || read.length === 0) return failures;

  const shared = write.filter((node) => read.includes(node)).map((node) => node.name);
  return `Overlap: ${shared.join(", ") || "none"} · ${failures}`;
}

/** Draws a rounded outline around members, which are in clockwise order on a convex polygon.
 * @param {Places} places @param {Actor[]} members @param {number} radius @param {string} kind */
function drawQuorumSet(places, members, radius, kind) {
  const points = members.flatMap((member) => places.get(member) ?? []);
  const className = `quorum-set ${kind}`;
  if (points.length < 2) {
    return points.map(({ x, y }) => svg("circle", { cx: x, cy: y, r: radius, class: className }));
  }

  const edges = points.map((from, index) => {
    const to = points[(index + 1) % points.length];
    const scale = radius / Math.hypot(to.x - from.x, to.y - from.y);
    const normal = { x: (to.y - from.y) * scale, y: (from.x - to.x) * scale };
    return [from, to].map(({ x, y }) => `${x + normal.x} ${y + normal.y}`);
  });
  const outline = edges.map(([start, end]) => `A${radius} ${radius} 0 0 1 ${start}L${end}`);
  return svg("path", { d: `M${edges[edges.length - 1][1]}${outline.join("")}Z`, class: className });
}

/** @param {Frame} frame @param {Actor} node @param {Point} center */
function drawReplica(frame, node, { x, y }) {
  const { data = "empty" } = frame.model.stateAt(node, frame.time).fields;
  const value = fitText(data, 2 * REPLICA_RADIUS, 12, 600);
  return drawDisk(frame, node, { x, y }, REPLICA_RADIUS, [
    svgText(x, y - 10, node.name, "small soft"),
    svgText(x, y + 6, value, `small strong ${fieldTone(frame, node, "data")}`),
  ]);
}

/** Draws the legend of a set, with its request, result and latency.
 * @param {Frame} frame @param {Operation | undefined} operation @param {number} index */
function drawQuorumCard(frame, operation, index) {
  const { f, title } = QUORUM_KINDS[index];
  const { top, height, widthMax, gap } = QUORUMS_CARD;
  const width = Math.min(widthMax, frame.width / 2 - gap);
  const x = frame.width / 2 + (index - 0.5) * (width + gap);
  const card = [
    svg("rect", { x: x - width / 2, y: top, width, height, rx: 10, class: `quorum-set ${f}` }),
    svgText(x, top + 13, title, `small strong quorum-title ${f}`),
  ];
  if (!operation) return [card, svgText(x, top + 36, `no ${f} yet`, "small soft")];

  const isComplete = operation.end <= frame.time;
  const hasFailed = isComplete && operation.result !== "ok";
  const isMarked = frame.marked.at(-1) === operation;
  const result = hasFailed ? "no quorum" : describeResult(operation, frame.time);
  const latency = isComplete ? ` in ${formatDuration(operation.end - operation.start)}` : "";
  const tone = classNames("small strong", (hasFailed || isMarked) && "bad");
  return [
    card,
    svgText(x, top + 29, `${describeRequest(operation)} at ${operation.node?.name}`, "small"),
    svgText(x, top + 45, `${isMarked ? "✗ " : ""}${result}${latency}`, tone),
  ];
}

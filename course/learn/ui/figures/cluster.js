// The default view: nodes and services with their fields, links, messages and latest requests.

/** @import { Seat } from "./cluster-layout.js" */
/** @import { Actor, Frame, Point, View } from "./view.js" */

import { FIELD_LINE, layOutCluster, REQUEST_GAP } from "./cluster-layout.js";
import { drawDisk, drawLinks, drawTraffic } from "./network.js";
import { drawRequests } from "./requests.js";
import { drawChip } from "./shapes.js";
import { svg, svgLine, svgText, textWidth, wrapText } from "./svg.js";
import { describeField, describeValue } from "./wording.js";

const SERVICE_WIDTH_MIN = 44;
const LABEL_PADDING = 6;
/** The fields that hold replicated state. Others, such as roles, are meant to differ. */
const REPLICATED_FIELD = /^(data|count|decided|key .*)$/;

/** @type {View} */
export function drawCluster(frame) {
  const layout = layOutCluster(frame);
  const { seats, radius, height } = layout;
  const entries = [...seats];

  const shapes = [
    drawLinks(frame, seats),
    entries.map(([, seat]) => seat.client && svgLine(seat, seat.client, "wire client")),
    drawTraffic(frame, seats),
    entries.map(([actor, seat]) => [
      drawFields(frame, actor, seat, radius),
      actor.role === "node" ? drawDisk(frame, actor, seat, radius) : drawService(actor, seat),
      drawRequests(frame, actor, seat, layout),
    ]),
  ];
  return { height, shapes, description: describeNodes(frame, frame.figure.show) };
}

/** @param {Frame} frame @param {string[]} names The fields to include. */
export function describeNodes({ model, time }, names) {
  const sentences = model.nodes.map((node) => {
    const { life, fields } = model.stateAt(node, time);
    const values = names.filter((it) => it in fields).map((it) => describeField(it, fields[it]));
    const cut = model.nodes.filter((peer) => model.isCut(node, peer, time));
    if (cut.length > 0) values.push(`cut off from ${cut.map((peer) => peer.name).join(", ")}`);
    return `${[`${node.name} is ${life}`, ...values].join("; ")}.`;
  });
  return sentences.join(" ");
}

/** Draws a service as a cylinder. @param {Actor} service @param {Point} center */
function drawService({ name }, { x, y }) {
  const width = Math.max(SERVICE_WIDTH_MIN, textWidth(name) + 2 * LABEL_PADDING);
  const arc = `a${width / 2} 5 0 0 0`;
  const corner = `M${x - width / 2} ${y - 13}`;
  const d = `${corner}v26${arc} ${width} 0v-26${arc} ${-width} 0${arc} ${width} 0`;
  const label = svgText(x, y + 4, name, "small");
  return svg("g", { class: "actor service" }, svg("path", { d, class: "body" }), label);
}

/** @param {Frame} frame @param {Actor} actor @param {Seat} seat @param {number} radius */
function drawFields(frame, actor, seat, radius) {
  const { fields } = frame.model.stateAt(actor, frame.time);
  const names = frame.figure.show.filter((name) => name in fields).slice(0, seat.lines);

  let spareLines = seat.lines - names.length;
  const lines = names.flatMap((name) => {
    const text = describeField(name, fields[name]);
    const wrapped = wrapText(text.split(/(?<=,) /), seat.room - LABEL_PADDING, 1 + spareLines);
    spareLines -= wrapped.length - 1;
    return wrapped.map((line) => ({ line, text, tone: fieldTone(frame, actor, name) }));
  });

  const nearest = seat.y + seat.side * (radius + (FIELD_LINE + REQUEST_GAP) / 2);
  const top = seat.side > 0 ? nearest : nearest - (lines.length - 1) * FIELD_LINE;
  return lines.map(({ line, text, tone }, index) => {
    const chip = drawChip({ x: seat.x, y: top + index * FIELD_LINE }, line, tone);
    return svg("g", {}, svg("title", {}, text), chip);
  });
}

/** Returns the class of a field that has changed in this step, or is older than another node's.
 * @param {Frame} frame @param {Actor} actor @param {string} name */
export function fieldTone({ model, time, since, step }, actor, name) {
  /** @param {Actor} owner @param {number} at */
  const valueAt = (owner, at) => describeValue(model.stateAt(owner, at).fields[name]);
  const value = valueAt(actor, time);
  if (model.stateAt(actor, time).life === "down") return "gone";
  if (step > 0 && value !== valueAt(actor, since)) return "changed";

  if (!REPLICATED_FIELD.test(name) || actor.role !== "node") return "";
  const peers = model.nodes.filter((node) => name in model.stateAt(node, time).fields);
  /** @param {Actor} node */
  const learnedAt = (node) =>
    node.states.find((it) => describeValue(it.fields[name]) === valueAt(node, time))?.time ?? 0;
  const isBehind = peers.some(
    (node) => valueAt(node, time) !== value && learnedAt(node) >= learnedAt(actor),
  );
  return isBehind ? "differs" : "";
}

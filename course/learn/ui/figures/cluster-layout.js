// Arranges the default view. The height depends only on the figure and the number of nodes.

/** @import { Actor, Frame, Point } from "./view.js" */

/**
 * @typedef {object} Seat An actor's center, and the room for its labels.
 * @property {number} x
 * @property {number} y
 * @property {number} room The width of its labels.
 * @property {number} lines The number of lines for its fields.
 * @property {number} side -1 if the fields are above it, and 1 if they are below.
 * @property {Point} [client] The center of its first request.
 */

/**
 * @typedef {object} ClusterLayout
 * @property {number} height
 * @property {number} radius
 * @property {number} history The number of requests to show for each node.
 * @property {Map<Actor, Seat>} seats
 */

import { spreadActors } from "./shapes.js";

export const FIELD_LINE = 20;
export const REQUEST_HEIGHT = 40;
export const REQUEST_GAP = 8;
const DISK_RADIUS = 22;
const SERVICE_INSET = 32;
const CLUSTER_MARGIN = 6;
const CLUSTER_WIDTH_MAX = 580;
/** More nodes leave no room for their requests. */
const TWO_ROWS_NODES_MAX = 6;
/** The distance between the centers of the two rows. */
const ROW_DISTANCE = 136;
/** The ends of a row of three move inward, so that their link passes the node between them. */
const ROW_BEND = 36;
/** The distance between the requests of one node, which leaves room to note a restart. */
export const REQUEST_PITCH = 56;
const SOLO = { history: 4, widthMax: 400 };
/** The services of a pair are above its link. */
const PAIR = { history: 3, level: 62 };
const CROWD = { height: 330, radius: 17, inset: 40 };

/** @param {Frame} frame @returns {ClusterLayout} */
export function layOutCluster(frame) {
  const { model, time } = frame;
  const sent = model.messages.filter((message) => message.start <= Math.ceil(time));
  const used = new Set(sent.flatMap(({ from, to }) => [from, to]));
  const services = model.actors.filter((actor) => actor.role === "service" && used.has(actor));

  if (model.nodes.length === 1) return layOutSolo(frame, services);
  if (model.nodes.length === 2) return layOutPair(frame, services);
  if (model.nodes.length <= TWO_ROWS_NODES_MAX) return layOutRows(frame, services);
  return layOutCrowd(frame, services);
}

/** Puts a node between its services, and above its latest requests.
 * @param {Frame} frame @param {Actor[]} services */
function layOutSolo(frame, services) {
  const width = Math.min(frame.width, SOLO.widthMax);
  const y = CLUSTER_MARGIN + DISK_RADIUS;
  const layout = layOutColumns(frame, width, y, SOLO.history);

  for (const [index, service] of services.entries()) {
    const distance = (width / 2 - SERVICE_INSET) / (1 + Math.floor(index / 2));
    const x = frame.width / 2 + (index % 2 === 0 ? distance : -distance);
    layout.seats.set(service, { x, y, room: 2 * SERVICE_INSET, lines: 1, side: 1 });
  }
  return layout;
}

/** @param {Frame} frame @param {Actor[]} services */
function layOutPair(frame, services) {
  const width = Math.min(frame.width, CLUSTER_WIDTH_MAX);
  const layout = layOutColumns(frame, width, PAIR.level, PAIR.history);
  seatServices(layout.seats, services, { x: frame.width / 2, y: DISK_RADIUS }, width / 2);
  return layout;
}

/** Gives each node a column with its fields and its latest requests.
 * @param {Frame} frame @param {number} usedWidth @param {number} y @param {number} history */
function layOutColumns({ figure, model: { nodes }, width }, usedWidth, y, history) {
  const { lines, reach } = measureLabels(figure.show);
  const column = usedWidth / nodes.length;

  /** @type {Map<Actor, Seat>} */
  const seats = new Map();
  // A figure may list its nodes in another order, to give the first one a role.
  const ordered = nodes.toSorted((a, b) => a.name.localeCompare(b.name));
  for (const [index, node] of ordered.entries()) {
    const x = width / 2 + (index - (nodes.length - 1) / 2) * column;
    const client = { x, y: y + reach };
    seats.set(node, { x, y, room: column - CLUSTER_MARGIN, lines, side: 1, client });
  }

  const height = y + reach + (history - 0.5) * REQUEST_PITCH;
  return { height, radius: DISK_RADIUS, history, seats };
}

/** Returns the number of lines for fields, and the distance from a node to its request.
 * @param {string[]} fields */
function measureLabels(fields) {
  // The field `data` is a list, which may need a second line.
  const lines = fields.length + (fields.includes("data") ? 1 : 0);
  return { lines, reach: DISK_RADIUS + lines * FIELD_LINE + 2 * REQUEST_GAP + REQUEST_HEIGHT / 2 };
}

/** Puts the links between two rows of nodes, and their labels on the outside.
 * @param {Frame} frame @param {Actor[]} services */
function layOutRows({ figure, model: { nodes }, width }, services) {
  const { lines, reach } = measureLabels(figure.show);
  const top = CLUSTER_MARGIN + REQUEST_HEIGHT / 2 + reach;
  const usedWidth = Math.min(width, CLUSTER_WIDTH_MAX);

  const split = Math.floor(nodes.length / 2);
  const rows = [
    { members: nodes.slice(0, split), level: top, side: -1 },
    { members: nodes.slice(split), level: top + ROW_DISTANCE, side: 1 },
  ];

  /** @type {Map<Actor, Seat>} */
  const seats = new Map();
  for (const { members, level, side } of rows) {
    const column = usedWidth / members.length;
    for (const [index, node] of members.entries()) {
      const offset = index - (members.length - 1) / 2;
      const x = width / 2 + offset * column;
      const y = Math.abs(offset) === 1 ? level - side * ROW_BEND : level;
      const client = { x, y: y + side * reach };
      seats.set(node, { x, y, room: column - CLUSTER_MARGIN, lines, side, client });
    }
  }

  const y = top + ROW_DISTANCE * (nodes.length > 3 ? 0.45 : 0.6);
  seatServices(seats, services, { x: width / 2, y }, usedWidth / 2);

  const height = 2 * top + ROW_DISTANCE;
  return { height, radius: DISK_RADIUS, history: 1, seats };
}

/** @param {Frame} frame @param {Actor[]} services */
function layOutCrowd({ model, width }, services) {
  const { height, radius, inset } = CROWD;
  const actors = [...model.nodes, ...services];
  const center = { x: width / 2, y: (height - FIELD_LINE) / 2 };
  const places = spreadActors(actors, center, width - 2 * inset, height - 2 * inset);
  const room = Math.min(2 * inset, width / Math.ceil(Math.sqrt(actors.length)));

  /** @type {Map<Actor, Seat>} */
  const seats = new Map();
  for (const [actor, place] of places) seats.set(actor, { ...place, room, lines: 1, side: 1 });
  return { height, radius, history: 0, seats };
}

/** @param {Map<Actor, Seat>} seats @param {Actor[]} services @param {Point} center
 * @param {number} width */
function seatServices(seats, services, center, width) {
  const room = width / services.length;
  for (const [index, service] of services.entries()) {
    const x = center.x + (index - (services.length - 1) / 2) * room;
    seats.set(service, { x, y: center.y, room, lines: 1, side: 1 });
  }
}

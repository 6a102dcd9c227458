// The `queue` view: the requests that wait for each server, above charts of rates and latency.

import { queueCharts, queueSamples } from "./queue-charts.js";
import { svg, svgLine, svgText } from "./svg.js";

/** @import { Actor, Drawing, Frame, Point } from "./view.js" */

const QUEUE_TOP = 22;
/** The height that all servers share. */
const QUEUE_HEIGHT = 48;
const QUEUE_SERVER_HEIGHT_MIN = 22;
const QUEUE_BALANCER_WIDTH = 70;
const QUEUE_SERVER_WIDTH = 52;
const QUEUE_GAP = 10;
/** The room for the number of requests that do not fit. */
const QUEUE_EXCESS_WIDTH = 40;
const QUEUE_WIDE = 540;

/** @param {Frame} frame @returns {Drawing} */
export function drawQueue(frame) {
  const { model, time, width } = frame;
  const servers = model.actors.filter((actor) => actor.states.some((it) => "queue" in it.fields));
  const queues = servers.map((server) => queueContents(frame, server));
  const height = Math.max(QUEUE_HEIGHT, servers.length * QUEUE_SERVER_HEIGHT_MIN);
  const rowHeight = height / servers.length;
  const bottom = QUEUE_TOP + height;

  const queued = queues.flat().length;
  const abandoned = queues.flat().filter((request) => request.isAbandoned).length;
  const counts = model.nodes.map((node) => model.stateAt(node, time).fields["in flight"] ?? 0);
  const inFlight = counts.reduce((sum, count) => sum + count, 0);
  const charts = queueCharts(queueSamples(frame), width, bottom + 42);

  return {
    height: charts.height,
    description: `${queued} requests queued, ${abandoned} timed out. ${charts.description}`,
    shapes: [
      svgText(width / 2 + 8, 10, `${queued} in the queue →`, "strong"),
      queueMachine({ x: 1, y: QUEUE_TOP }, QUEUE_BALANCER_WIDTH, height, "balancer"),
      svgText(1, bottom + 13, `${inFlight} in flight`, "start small soft"),
      servers.map((server, row) => {
        const corner = { x: width - QUEUE_SERVER_WIDTH - 1, y: QUEUE_TOP + row * rowHeight };
        const name = servers.length > 1 ? server.name : "server";
        return [
          queueLane(queues[row], corner, rowHeight, width >= QUEUE_WIDE ? 8.5 : 7),
          queueMachine(corner, QUEUE_SERVER_WIDTH, rowHeight, name),
        ];
      }),
      abandoned > 0 &&
        svgText(width - 1, bottom + 13, `× ${abandoned} already timed out`, "end small bad strong"),
      charts.shapes,
    ],
  };
}

/** Returns a server's queue, oldest first. A request is abandoned once its client has a result,
 * or a retry is behind it.
 * @param {Frame} frame @param {Actor} server */
export function queueContents({ model, time }, server) {
  const length = model.stateAt(server, time).fields.queue ?? 0;
  const arrived = model.messages.filter((it) => it.to === server && !it.loss && it.end <= time);
  const pending = model.operationsAt(time).filter((operation) => operation.end > time);
  const pendingKeys = new Set(pending.map((operation) => operation.input.key));

  const keys = arrived.slice(arrived.length - length).map(({ body }) => JSON.parse(body).key);
  const lastAttempts = new Map(keys.map((key, index) => [key, index]));
  return keys.map((key, index) => ({
    isAbandoned: !pendingKeys.has(key) || lastAttempts.get(key) !== index,
  }));
}

/** Draws a queue in columns, which fill up from the server's side.
 * @param {{ isAbandoned: boolean }[]} requests @param {Point} server The server's top left corner.
 * @param {number} height @param {number} spacing */
function queueLane(requests, server, height, spacing) {
  const left = QUEUE_BALANCER_WIDTH + QUEUE_GAP;
  const right = server.x - QUEUE_GAP / 2;
  const middle = server.y + height / 2;
  const rows = Math.floor((height - 4) / spacing);
  const columns = Math.floor((right - left - 4) / spacing);
  const reserved = requests.length > rows * columns ? Math.ceil(QUEUE_EXCESS_WIDTH / spacing) : 0;
  const capacity = rows * (columns - reserved);
  const radius = 0.34 * spacing;

  const marks = requests.slice(0, capacity).map(({ isAbandoned }, index) => {
    const x = right - 2 - (Math.floor(index / rows) + 0.5) * spacing;
    const y = middle + ((index % rows) - (rows - 1) / 2) * spacing;
    if (!isAbandoned) return svg("circle", { cx: x, cy: y, r: radius, fill: "var(--knows)" });

    const size = 1.6 * radius;
    const d = `M${x - size / 2} ${y - size / 2}l${size} ${size}m0 ${-size}l${-size} ${size}`;
    return svg("path", { d, class: "abandoned" });
  });

  const hidden = requests.length - capacity;
  return [
    svgLine({ x: QUEUE_BALANCER_WIDTH, y: middle }, { x: server.x, y: middle }, "pipe"),
    svg("rect", { x: left, y: server.y, width: right - left, height, rx: 4, class: "lane" }),
    marks,
    hidden > 0 && svgText(left + 4, middle, `+${hidden}`, "start small strong"),
  ];
}

/** @param {Point} corner @param {number} width @param {number} height @param {string} name */
function queueMachine({ x, y }, width, height, name) {
  return [
    svg("rect", { x, y, width, height, rx: 7, class: "machine" }),
    svgText(x + width / 2, y + height / 2, name, "small strong"),
  ];
}

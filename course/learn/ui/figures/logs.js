// The `logs` view: each Raft node's log as a row of entries, and the latest client requests.

import { classNames, fitText, seriesColor, svg, svgCross, svgText } from "./svg.js";
import { describeRequest, describeResult } from "./wording.js";

/** @import { Actor, ActorState, Drawing, Frame, Operation, Point } from "./view.js" */

/**
 * @typedef {object} LogsRow
 * @property {Actor} node
 * @property {ActorState} state
 * @property {number[]} terms The term of each entry, from index 1.
 * @property {number[]} removed The term of the entry last removed from each position, if any.
 * @property {Set<number>[]} committed The terms of the entries ever committed at each position.
 */
/** @typedef {ReturnType<typeof logsLayout>} LogsLayout */

const LOGS_WIDE = 540;
const LOGS_TOP = 22;
const LOGS_ROW_HEIGHT = 72;
const LOGS_ENTRY_HEIGHT = 30;
const LOGS_NODE_RADIUS = 17;
const LOGS_COLUMNS_MIN = 4;
/** If the entries would be narrower than this, the oldest ones are left out. */
const LOGS_COLUMN_WIDTH_MIN = 30;
const LOGS_COLUMN_WIDTH_MAX = 52;
const LOGS_REQUESTS_SHOWN = 3;
const LOGS_LINE_HEIGHT = 19;

/** @param {Frame} frame @returns {Drawing} */
export function drawLogs(frame) {
  const { model, time } = frame;
  const rows = model.nodes.map((node) => logsRow(frame, node));
  const layout = logsLayout(frame, rows);
  const conflicts = layout.columns.filter((column) => {
    const terms = rows.flatMap((row) => [...(row.committed[column] ?? [])]);
    return new Set(terms).size > 1;
  });

  const sentences = rows.map(({ node, state, terms }) => {
    const log = `entries of terms ${terms.join(" ")}, ${state.fields.commit ?? 0} committed`;
    return `${node.name}: ${logsStatus(frame, node)}; ${terms.length > 0 ? log : "no entries"}.`;
  });
  const latest = model.operationsAt(time).slice(-LOGS_REQUESTS_SHOWN);
  const requestsTop = layout.bottom + 62;

  return {
    height: requestsTop + LOGS_REQUESTS_SHOWN * LOGS_LINE_HEIGHT,
    description: [...sentences, ...latest.map((it) => `${logsRequestText(it, time)}.`)].join(" "),
    shapes: [
      logsHeader(layout, conflicts),
      logsLinks(frame, layout),
      rows.map((row) => [logsNode(frame, row, layout), logsEntries(row, layout, conflicts)]),
      logsLegend(layout, conflicts),
      latest.map((operation, line) => {
        const style = frame.marked.includes(operation) ? "start bad strong" : "start";
        const text = fitText(logsRequestText(operation, time), frame.width - layout.left, 13, 600);
        return svgText(layout.left, requestsTop + line * LOGS_LINE_HEIGHT, text, style);
      }),
    ],
  };
}

/** @param {Frame} frame @param {Actor} node @returns {LogsRow} */
function logsRow({ model, time }, node) {
  /** @type {LogsRow} */
  const row = { node, state: model.stateAt(node, time), terms: [], removed: [], committed: [] };
  for (const { fields } of node.states.filter((state) => state.time <= time)) {
    // A node reports no terms while it restarts, or once its log is too long.
    if (fields.terms === undefined) continue;

    const terms = String(fields.terms).split(" ").filter(Boolean).map(Number);
    for (const [column, term] of row.terms.entries()) {
      if (terms[column] !== term) row.removed[column] = term;
    }
    for (const [column, term] of terms.slice(0, fields.commit).entries()) {
      row.committed[column] ??= new Set();
      row.committed[column].add(term);
    }
    row.terms = terms;
  }
  return row;
}

/** @param {Frame} frame @param {LogsRow[]} rows */
function logsLayout({ model, width }, rows) {
  const isWide = width >= LOGS_WIDE;
  const left = isWide ? (width - LOGS_WIDE) / 2 + 30 : 4;
  const nodeX = left + (isWide ? 70 : 48);
  const entriesX = nodeX + LOGS_NODE_RADIUS + (isWide ? 24 : 12);
  const room = width - left - entriesX;

  const lengths = rows.flatMap((row) => [row.terms.length, row.removed.length]);
  const end = Math.max(LOGS_COLUMNS_MIN, Math.floor(room / LOGS_COLUMN_WIDTH_MAX), ...lengths);
  const count = Math.min(end, Math.floor(room / LOGS_COLUMN_WIDTH_MIN));
  const columns = Array.from({ length: count }, (_, offset) => end - count + offset);
  const columnWidth = Math.min(LOGS_COLUMN_WIDTH_MAX, room / count);

  return {
    left,
    nodeX,
    entriesX,
    columns,
    columnWidth,
    bottom: LOGS_TOP + rows.length * LOGS_ROW_HEIGHT,
    columnX: (/** @type {number} */ column) => entriesX + (column - columns[0] + 0.5) * columnWidth,
    rowY: (/** @type {Actor} */ node) =>
      LOGS_TOP + (model.nodes.indexOf(node) + 0.5) * LOGS_ROW_HEIGHT,
  };
}

/** @param {LogsLayout} layout @param {number[]} conflicts */
function logsHeader({ nodeX, columns, columnWidth: width, columnX, bottom }, conflicts) {
  return [
    conflicts.map((column) => {
      const x = columnX(column) - width / 2;
      return svg("rect", { x, y: 0, width, height: bottom, rx: 6, class: "conflict-column" });
    }),
    svgText(nodeX, 11, "index", "small soft"),
    columns.map((column) =>
      conflicts.includes(column)
        ? svgText(columnX(column), 11, `✗ ${column + 1}`, "small bad strong")
        : svgText(columnX(column), 11, `${column + 1}`, "small soft"),
    ),
  ];
}

/** Draws the links between the nodes, and the messages on them.
 * @param {Frame} frame @param {LogsLayout} layout */
function logsLinks({ model, time, flights }, { left, nodeX, rowY }) {
  const { nodes } = model;

  /** A link is a parabola that bends around the nodes between its ends.
   * @param {Actor} from @param {Actor} to @param {number} fraction @returns {Point} */
  const along = (from, to, fraction) => {
    const skipped = Math.abs(nodes.indexOf(from) - nodes.indexOf(to)) - 1;
    const bend = (nodeX - left - 8) * Math.sqrt(skipped / Math.max(1, nodes.length - 2));
    const y = rowY(from) + (rowY(to) - rowY(from)) * fraction;
    return { x: nodeX - 4 * bend * fraction * (1 - fraction), y };
  };

  const links = nodes.map((from, index) =>
    nodes.slice(index + 1).map((to) => {
      const isCut = model.isCut(from, to, time) || model.isCut(to, from, time);
      const middle = along(from, to, 0.5);
      const d = `M${nodeX} ${rowY(from)}Q${2 * middle.x - nodeX} ${middle.y} ${nodeX} ${rowY(to)}`;
      const path = svg("path", { d, class: classNames("connection", isCut && "severed") });
      return [path, isCut && svgCross(middle)];
    }),
  );

  const messages = flights.map(({ message: { from, to, loss }, fraction }) => {
    if (from === to || !nodes.includes(from) || !nodes.includes(to)) return null;
    const { x, y } = along(from, to, loss ? Math.min(fraction, 0.5) : fraction);
    return svg("circle", { cx: x, cy: y, r: 4.5, fill: "var(--knows)" });
  });
  return [links, messages];
}

/** @param {Frame} frame @param {Actor} node */
function logsStatus({ model, time }, node) {
  const { life, fields } = model.stateAt(node, time);
  if (life !== "up") return life === "down" ? "crashed" : life;
  if (!fields.role) return "starting";

  // The lessons do not cover pre-votes, during which a node is not a candidate yet.
  const role = fields.role === "pre-candidate" ? "follower" : fields.role;
  const isCutOff = model.nodes.every((other) => other === node || model.isCut(node, other, time));
  const length = fields.terms === undefined && `${fields.last} entries`;
  return [role, `term ${fields.term}`, isCutOff && "cut off", length].filter(Boolean).join(", ");
}

/** @param {Frame} frame @param {LogsRow} row @param {LogsLayout} layout */
function logsNode(frame, { node, state }, { nodeX, entriesX, rowY }) {
  const y = rowY(node);
  const isUp = state.life === "up";
  const isLeader = isUp && state.fields.role === "leader";
  const style = classNames("replica", isLeader && "leading", !isUp && "stopped");
  const statusStyle = classNames("start small", isLeader ? "strong" : "soft", !isUp && "bad");
  return [
    svg("circle", { cx: nodeX, cy: y, r: LOGS_NODE_RADIUS, class: style }),
    svgText(nodeX, y, node.name, classNames("strong", isLeader && "inverse", !isUp && "soft")),
    svgText(entriesX + 3, y - 26, logsStatus(frame, node), statusStyle),
  ];
}

/** @param {LogsRow} row @param {LogsLayout} layout @param {number[]} conflicts */
function logsEntries({ node, state, terms, removed }, layout, conflicts) {
  const y = layout.rowY(node);
  const width = layout.columnWidth - 6;

  return layout.columns.map((column) => {
    const x = layout.columnX(column);
    const term = terms[column];
    const box = {
      x: x - width / 2,
      y: y - LOGS_ENTRY_HEIGHT / 2,
      width,
      height: LOGS_ENTRY_HEIGHT,
    };
    const isCommitted = column < state.fields.commit;
    const isReplaced = removed[column] !== undefined && removed[column] !== term;
    const note = width < 40 ? `✗T${removed[column]}` : `was T${removed[column]}`;
    const noteStyle = classNames("small bad", conflicts.includes(column) && "strong");

    return [
      term
        ? logsEntryBox(box, seriesColor(term - 1), isCommitted)
        : svg("rect", { ...box, rx: 4, class: "free" }),
      term > 0 && svgText(x, y, `T${term}`, classNames("strong", isCommitted && "inverse")),
      isReplaced && svgText(x, y + 25, note, noteStyle),
    ];
  });
}

/** @param {Record<string, number>} box @param {string} color @param {boolean} isCommitted */
function logsEntryBox(box, color, isCommitted) {
  return svg("rect", { ...box, rx: 4, color, class: isCommitted ? "committed" : "uncommitted" });
}

/** @param {LogsLayout} layout @param {number[]} conflicts */
function logsLegend({ left, bottom }, conflicts) {
  const y = bottom + 14;
  const sample = { y: y - 6, width: 14, height: 12 };
  const conflict = `✗ Conflicting commits at index ${conflicts[0] + 1}`;
  return [
    logsEntryBox({ ...sample, x: left }, "var(--soft)", true),
    svgText(left + 19, y, "committed", "start small soft"),
    logsEntryBox({ ...sample, x: left + 95 }, "var(--soft)", false),
    svgText(left + 114, y, "uncommitted", "start small soft"),
    svgText(left + 206, y, "T1: term 1", "start small soft"),
    conflicts.length > 0
      ? svgText(left, y + 27, conflict, "start small bad strong")
      : svgText(left, y + 27, "Latest requests", "start small soft strong"),
  ];
}

/** @param {Operation} operation @param {number} time */
function logsRequestText(operation, time) {
  const request = `${describeRequest(operation)} at ${operation.node?.name}`;
  return `${request} → ${describeResult(operation, time)}`;
}

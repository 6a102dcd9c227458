// Reads the station's story from a run: the desks' boards, the cable and the travellers' answers.

/** @import { Actor, Frame, Operation } from "../figures/view.js" */
/**
 * @typedef {object} Enquiry A traveller's question at a desk.
 * @property {Operation} read
 * @property {Actor} desk
 * @property {"waiting" | "unanswered" | "right" | "wrong"} state
 * @property {number} platform The answer, if there is one.
 */

import { requestsOf } from "./canvas.js";

/** Returns the platform that a desk remembers, if any. @param {Frame} frame @param {Actor} desk */
export function boardOf({ model, time }, desk) {
  const { fields } = model.stateAt(desk, time);
  const text = fields["key platform"] ?? fields.data?.split(" = ")[1];
  return text === undefined ? undefined : Number(text);
}

/** Returns the latest change that was confirmed, or that a traveller has been told.
 * @param {Frame} frame @returns {Operation | undefined} */
export function currentChange(frame) {
  const isDone = (/** @type {Operation} */ it) => it.result === "ok" && it.end <= frame.time;
  const answers = requestsOf(frame, "read").filter(isDone);
  return requestsOf(frame, "write").findLast(
    (write) =>
      isDone(write) ||
      answers.some((it) => it.start > write.start && it.output[1] === write.input[1]),
  );
}

/** Returns whether a later change has replaced a platform.
 * @param {Frame} frame @param {number | undefined} platform */
export function isOutdated(frame, platform) {
  const current = currentChange(frame);
  if (!current || platform === undefined) return false;

  const writes = requestsOf(frame, "write");
  return !writes.some((write) => write.start >= current.start && write.input[1] === platform);
}

/** @param {Frame} frame @returns {Enquiry[]} */
export function enquiriesOf(frame) {
  return requestsOf(frame, "read").map((read) => {
    const enquiry = { read, desk: /** @type {Actor} */ (read.node), platform: read.output?.[1] };
    if (read.end > frame.time) return { ...enquiry, state: "waiting" };
    if (read.result !== "ok") return { ...enquiry, state: "unanswered" };

    const isWrong = isOutdated({ ...frame, time: read.start }, enquiry.platform);
    return { ...enquiry, state: isWrong ? "wrong" : "right" };
  });
}

/** Returns the number of desks to the left of the cable's break, or 0 if it is intact.
 * @param {Frame} frame */
export function breakOf({ model, time }) {
  const { nodes } = model;
  return Math.max(
    0,
    nodes.findIndex((desk) => model.isCut(nodes[0], desk, time)),
  );
}

/** Returns the desks that took part in a successful request.
 * @param {Frame} frame @param {Operation | undefined} request */
export function participantsOf({ model, time }, request) {
  if (!request?.node || request.end > time || request.result !== "ok") return [];

  const names = model.stateAt(request.node, request.end).fields.quorum?.split(", ") ?? [];
  return model.nodes.filter((desk) => desk === request.node || names.includes(desk.name));
}

/** Returns the database, if the desks use one. @param {Frame} frame */
export function databaseOf({ model }) {
  return model.messages.find(({ to }) => to.role === "service")?.to;
}

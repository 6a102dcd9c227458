// A ticket shop that asks a bank for a payment, and the customer's statement.

/** @import { Frame, Message, Point, Scene } from "../figures/view.js" */
/** @typedef {{ request: Message, reply?: Message, isCharged: boolean }} Attempt */

import { pointBetween, svgText } from "../figures/svg.js";
import { MIDWAY } from "../figures/timeline.js";
import { unreachableVerdict } from "../figures/verdict.js";
import { disk, groupAt, outline, paintScene, polyline, rectangle, requestsOf } from "./canvas.js";
import { drawBadge, drawBooth, drawBubble, drawBust, drawCap, drawEnvelope } from "./props.js";
import { drawLostEnvelope, drawPerson } from "./props.js";

const PAYMENT = { height: 250, floor: 146, firstLane: 22, lanePitch: 45, replyOffset: 22 };
/** Earlier attempts scroll out of view. */
const ATTEMPTS_MAX = 3;
const STATEMENT = { top: 157, width: 190, line: 16 };

/** @type {Scene} */
export const PAYMENT_SCENE = {
  draw(frame) {
    const attempts = attemptsOf(frame);
    const description = `A shop has sent ${attempts.length} payment requests for one ticket. \
The bank has charged $${chargedTotal(frame)}.`;

    return paintScene(frame, { ...PAYMENT, description }, (width) => [
      attempts
        .slice(-ATTEMPTS_MAX)
        .map((attempt, index) => drawAttempt(frame, attempt, index, width)),
      drawBooth(
        { x: 50, y: PAYMENT.floor + 2 },
        "Shop",
        0,
        drawBust({ x: 0, y: 0 }, 0, "calm", drawCap()),
      ),
      drawBank({ x: width - 50, y: PAYMENT.floor + 2 }),
      drawCustomer(frame),
      drawStatement(frame, attempts, width),
    ]);
  },
  narrate: narratePayment,
  fix: {
    label: "Fix it: remember each payment",
    apply: () => [1],
    explain: () =>
      "Every attempt carries the same payment id. The bank recognizes it, and only replies again.",
  },
  judge(frame, isAverted) {
    const { end, result } = paymentOf(frame);
    if (isAverted || end > frame.time) return null;

    const reason = result === "ok" ? "has its reply" : "has given up";
    return unreachableVerdict(frame, `The shop ${reason}, so it sends no more requests.`);
  },
};

/** The first addition only opens a session. @param {Frame} frame */
function paymentOf(frame) {
  return requestsOf(frame, "add")[1];
}

/** @param {Frame} frame @returns {number} */
function chargedTotal({ model, time }) {
  return model.stateAt(model.nodes[0], time).fields.sum;
}

/** @param {Frame} frame @returns {Attempt[]} */
function attemptsOf(frame) {
  const { model, time } = frame;
  const [bank, shop] = model.nodes;
  const { start } = paymentOf(frame);
  const sent = model.messages.filter((it) => it.start >= start && it.start <= Math.ceil(time));
  const idOf = (/** @type {Message} */ { body }) => JSON.parse(body).rpc?.id;
  const totalAt = (/** @type {number} */ at) => chargedTotal({ ...frame, time: at });

  const requests = sent.filter(({ from, to }) => from === shop && to === bank);
  return requests.map((request) => ({
    request,
    reply: sent.find((it) => it.from === bank && it.to === shop && idOf(it) === idOf(request)),
    isCharged: !request.loss && totalAt(request.end) > totalAt(request.end - 1),
  }));
}

/** @param {Frame} frame @param {Attempt} attempt @param {number} index @param {number} width */
function drawAttempt(frame, { request, reply }, index, width) {
  const y = PAYMENT.firstLane + index * PAYMENT.lanePitch;
  const [left, right] = [98, width - 100];
  const replyY = y + PAYMENT.replyOffset;
  const label = `Pay $${paymentOf(frame).input}`;
  return [
    drawTrip(frame, request, { x: left, y }, { x: right, y }, label),
    reply && drawTrip(frame, reply, { x: right, y: replyY }, { x: left, y: replyY }, "Paid"),
  ];
}

/** Draws a message, and an arrow for the part of its way that it has covered.
 * @param {Frame} frame @param {Message} message @param {Point} from @param {Point} to
 * @param {string} label */
function drawTrip({ time, flights }, message, from, to, label) {
  const flight = flights.find((it) => it.message === message);
  const hasEnded = !flight && message.end <= time;
  const middle = pointBetween(from, to, MIDWAY);
  if (hasEnded && message.loss) {
    return [polyline([from, middle], "trail wrong"), drawLostEnvelope(middle, label)];
  }

  if (hasEnded) {
    const back = Math.sign(from.x - to.x) * 6;
    const head = outline(`M${to.x + back} ${to.y - 4}L${to.x} ${to.y}l${back} 4`, "trail");
    return [polyline([from, to], "trail"), head, drawEnvelope(middle, label, "faint")];
  }

  const place = pointBetween(from, to, flight?.fraction ?? MIDWAY);
  return [
    polyline([from, to], "trail ahead"),
    polyline([from, place], "trail"),
    drawEnvelope(place, label),
  ];
}

/** @param {Point} bottom */
function drawBank(bottom) {
  return groupAt(
    bottom,
    "",
    rectangle(-34, -80, 68, 72, 0, "steel"),
    [-35, -15, 5, 25].map((x) => rectangle(x, -64, 10, 54, 1, "stone")),
    outline("M-44 -82l44 -24l44 24z", "stone-dark"),
    disk(0, -91, 4.5, "gold"),
    rectangle(-40, -82, 80, 19, 0, "stone"),
    svgText(0, -72, "Bank", "small strong on-wood"),
    rectangle(-40, -12, 80, 6, 1, "stone"),
    rectangle(-44, -6, 88, 6, 1, "stone-dark"),
  );
}

/** @param {Frame} frame */
function drawCustomer(frame) {
  const { input: price, end, result } = paymentOf(frame);
  const total = chargedTotal(frame);
  const feet = { x: 28, y: 232 };
  const tip = { x: feet.x + 13, y: 192 };

  if (total > price) return [drawPerson(feet, 3, "sad"), drawBubble(tip, `$${total}?!`, "wrong")];
  if (end > frame.time) return [drawPerson(feet, 3, "calm"), drawBubble(tip, "One ticket", "")];
  if (result === "ok") return [drawPerson(feet, 3, "happy"), drawBubble(tip, "Thanks!", "right")];
  return [drawPerson(feet, 3, "sad"), drawBubble(tip, "Did I pay?", "")];
}

/** @param {Frame} frame @param {Attempt[]} attempts @param {number} canvasWidth */
function drawStatement(frame, attempts, canvasWidth) {
  const { top, width, line } = STATEMENT;
  const price = paymentOf(frame).input;
  const received = attempts.filter(({ request }) => !request.loss && request.end <= frame.time);

  const rows = received.slice(0, ATTEMPTS_MAX).map(({ isCharged }, index) => {
    const y = 34 + index * line;
    const isRepeat = index > 0;
    let tone = "";
    if (isRepeat) tone = isCharged ? "bad strong" : "good strong";
    return [
      isRepeat && drawBadge({ x: 15, y }, !isCharged),
      svgText(
        isRepeat ? 26 : 9,
        y,
        isRepeat ? "Same ticket" : "Train ticket",
        `start small ${tone}`,
      ),
      svgText(width - 9, y, isCharged ? `−$${price}` : "skipped", `end small ${tone}`),
    ];
  });
  return groupAt(
    { x: canvasWidth - width - 8, y: top },
    "",
    outline(`M0 0h${width}v80${"l-5 4l-5 -4".repeat(width / 10)}z`, "sheet"),
    svgText(9, 13, "Your bank statement", "start small strong"),
    outline(`M9 23h${width - 18}`, "rule"),
    rows.length > 0 ? rows : svgText(9, 34, "No charges", "start small soft"),
  );
}

/** @param {Frame} frame */
function narratePayment(frame) {
  const { input: price, end, result } = paymentOf(frame);
  if (frame.step === 0) return `The shop's request for $${price} is on its way. Will it arrive?`;
  if (end <= frame.since) return "The shop has stopped sending, so there is no message left.";
  if (end <= frame.time && result !== "ok") {
    return "After two seconds without a reply, the shop gives up. It cannot tell whether you paid.";
  }

  const attempts = attemptsOf(frame);
  const { request, reply, isCharged } = attempts[attempts.length - 1];
  const opening = attempts.length > 1 ? "The shop tries again. " : "";
  if (request.loss) return `${opening}The request is lost, and the bank never sees it.`;

  const isRepeat = chargedTotal({ ...frame, time: request.start }) > 0;
  let action = `charges $${price}`;
  if (isRepeat) action = isCharged ? `charges another $${price}` : "skips the repeat";
  const ending = reply?.loss ? "but its reply is lost" : "and its reply arrives";
  return `${opening}The bank ${action}, ${ending}.`;
}

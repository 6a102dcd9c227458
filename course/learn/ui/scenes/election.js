// Three ticket offices that elect a leader, each above the ballots that it has collected.

/** @import { Actor, Frame, Message, Scene } from "../figures/view.js" */

import { seriesColor, svg, svgText } from "../figures/svg.js";
import { unreachableVerdict } from "../figures/verdict.js";
import { columnCenter, groupAt, listNames, paintScene, rectangle } from "./canvas.js";
import { drawOffices, leadersOf, OFFICES, termOf } from "./offices.js";
import { drawTag } from "./props.js";

const ELECTION = { height: 240, role: 160, ballots: 194, summary: 226 };

/** @type {Scene} */
export const ELECTION_SCENE = {
  draw(frame) {
    const { nodes } = frame.model;
    const roles = nodes.map((office) => `Office ${office.name}: ${describeRole(frame, office)}.`);
    const hasRivals = rivalsOf(frame).length > 1;
    const term = Math.max(...nodes.map((office) => termOf(frame, office)));
    const canvas = { ...ELECTION, floor: OFFICES.floor, description: roles.join(" ") };

    return paintScene(frame, canvas, (width) => [
      drawOffices(frame, width, labelBallot),
      nodes.map((office, index) => drawTally(frame, office, columnCenter(index, 3, width))),
      hasRivals
        ? drawTag({ x: width / 2, y: ELECTION.summary }, "Two winners of one election", "wrong")
        : svgText(width / 2, ELECTION.summary, describeElection(term), "tiny soft"),
    ]);
  },
  narrate: narrateElection,
  fix: {
    label: "Fix it: allow one vote each",
    apply: () => [1],
    explain: () => "B had already voted for A, so it refused C. The first election had one winner.",
  },
  judge(frame, isAverted) {
    if (isAverted || leadersOf(frame).length === 0) return null;
    return unreachableVerdict(frame, "The first election is over, and it had only one winner.");
  },
};

/** @param {number} term */
function describeElection(term) {
  return term === 0 ? "No election yet" : `Election ${term}: two votes win`;
}

/** @param {Message} message */
function labelBallot({ name, body }) {
  if (name === "request_vote") return "Vote?";
  return JSON.parse(body).granted ? "Yes" : "No";
}

/** Returns the leaders of the first election. @param {Frame} frame */
function rivalsOf(frame) {
  return leadersOf(frame).filter((office) => termOf(frame, office) === 1);
}

/** Returns the responses to requests for votes that have arrived. @param {Frame} frame */
function ballotsOf({ model, time }) {
  const arrived = model.messages.filter((it) => it.name === "vote" && !it.loss && it.end <= time);
  return arrived.map(({ from, to, body }) => ({ voter: from, candidate: to, ...JSON.parse(body) }));
}

/** @param {Frame} frame @param {Actor} office */
function describeRole(frame, office) {
  const { role } = frame.model.stateAt(office, frame.time).fields;
  if (role === "leader") return `Won election ${termOf(frame, office)}`;
  if (role === "candidate") return "Wants to lead";

  const term = termOf(frame, office);
  const given = ballotsOf(frame).filter(
    (it) => it.voter === office && it.term === term && it.granted,
  );
  return given.length > 0 ? `Voted ${listNames(given.map((it) => it.candidate))}` : "Waiting";
}

/** @param {Frame} frame @param {Actor} office @param {number} x */
function drawTally(frame, office, x) {
  const { model, time } = frame;
  const rivals = rivalsOf(frame);
  const tone = rivals.length > 1 ? "bad strong" : "";
  const role = svgText(x, ELECTION.role, describeRole(frame, office), `small ${tone}`);
  if (model.stateAt(office, time).fields.role === "follower") return role;

  const term = termOf(frame, office);
  const received = ballotsOf(frame).filter((it) => it.candidate === office && it.term === term);
  const ballots = [{ voter: office, granted: true }, ...received];
  return [
    role,
    ballots.map(({ voter, granted }, index) => {
      const center = { x: x + (index - (ballots.length - 1) / 2) * 34, y: ELECTION.ballots };
      const isDouble = rivals.length > 1 && !rivals.includes(voter);
      const fill = seriesColor(model.nodes.indexOf(voter));
      return groupAt(
        center,
        `envelope ${isDouble ? "wrong" : ""} ${granted ? "" : "faint"}`,
        rectangle(-15, -19, 30, 38, 3, "sheet"),
        svg("circle", { cy: -6, r: 9, fill }),
        svgText(0, -6, voter.name, "tiny strong inverse"),
        svgText(0, 11, granted ? "yes" : "no", "tiny"),
      );
    }),
  ];
}

/** @param {Frame} frame */
function narrateElection(frame) {
  const { model, step, time, since } = frame;
  if (step === 0) return "Nobody leads yet. The first office to lose patience will ask for votes.";

  const before = { ...frame, time: since };
  const hasWaited = model.operations.some(({ start }) => start > since && start <= time);
  if (!hasWaited) {
    const [isCut, wasCut] = [time, since].map((at) =>
      model.isCut(model.nodes[0], model.nodes[2], at),
    );
    if (isCut === wasCut) return isCut ? "That cable is already cut." : "No cable needs a repair.";
    return isCut
      ? "A and C can no longer hear each other. Both can still reach B."
      : "The cable works again.";
  }

  const leaders = leadersOf(frame);
  const winners = leaders.filter(
    (office) =>
      !leadersOf(before).includes(office) || termOf(before, office) < termOf(frame, office),
  );
  if (winners.length === 0) return "A second passes, without a new winner.";
  if (rivalsOf(frame).length > 1) {
    return "B votes for A. C hears nothing of that and asks too, and B votes again. Both win!";
  }

  const [winner] = winners;
  const victory = `${winner.name} wins election ${termOf(frame, winner)}`;
  const refusal = ballotsOf(frame).findLast(
    (it) => !it.granted && it.term === termOf(frame, winner),
  );
  if (refusal) {
    const { candidate, voter } = refusal;
    return `${victory}. ${candidate.name} asks too, but ${voter.name} has already voted.`;
  }

  const former = leaders.find((office) => office !== winner);
  if (former) return `${victory}. ${former.name} has not heard, and still wears its old crown.`;
  return `${victory}, and the others follow it.`;
}

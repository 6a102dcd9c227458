// Parses the rows of a run, and answers queries about its state at a given time.

/** @import { FigureRun } from "./protocol.js" */
/** @import { Actor, ActorState, Fault, Json, Message, Operation } from "./view.js" */

/** @type {ActorState} */
const INITIAL_STATE = { time: -1, life: "up", fields: {} };
/** Any other event leaves a node down. @type {Record<string, ActorState["life"]>} */
const LIFE_AFTER = { start: "up", resume: "up", pause: "paused" };

export class RunModel {
  /** @type {Actor[]} */
  actors = [];
  /** All messages, including those of the figure's `hide` list. @type {Message[]} */
  messages = [];
  /** @type {Operation[]} */
  operations = [];
  /** @type {Fault[]} */
  faults = [];
  /** @type {{ time: number, links: [from: Actor, to: Actor][] }[]} */
  cuts = [];
  /** @type {string[]} */
  #messageNames = [];
  /** @type {Map<number, Fault>} */
  #faultsById = new Map();

  /** @param {FigureRun} run */
  constructor(run) {
    this.steps = run.steps;
    this.outcome = run.outcome;

    for (const [index, [letter, ...values]] of run.rows.entries()) {
      this.#addRow(letter, values);

      // The sentence about an operation directly follows its completion.
      const next = run.rows[index + 1];
      if (letter === "d" && next?.[0] === "h" && next[1] === values[0]) {
        this.operations[Number(values[1])].sentence = String(next[3]);
      }
    }
    this.nodes = this.actors.filter((actor) => actor.role === "node");
  }

  /** @param {Actor} actor @param {number} time */
  stateAt(actor, time) {
    return actor.states.findLast((state) => state.time <= time) ?? INITIAL_STATE;
  }

  /** Returns whether a node went down in `(since, time]`.
   * @param {Actor} node @param {number} since @param {number} time */
  hasCrashed(node, since, time) {
    return node.states.some((it) => it.life === "down" && it.time > since && it.time <= time);
  }

  /** Returns whether the link is cut in this direction.
   * @param {Actor} from @param {Actor} to @param {number} time */
  isCut(from, to, time) {
    const links = this.cuts.findLast((cut) => cut.time <= time)?.links ?? [];
    return links.some((link) => link[0] === from && link[1] === to);
  }

  /** Returns the operations that have started by `time`. @param {number} time */
  operationsAt(time) {
    return this.operations.filter((operation) => operation.start <= time);
  }

  violatingOperations() {
    const indices = new Set(this.outcome.operations);
    return this.operations.filter((operation) => operation.indices.some((it) => indices.has(it)));
  }

  /** @param {unknown} letter @param {Json[]} values */
  #addRow(letter, values) {
    switch (letter) {
      case "a":
        return this.actors.push({ name: values[0], role: values[1], states: [] });
      case "n":
        return this.#messageNames.push(values[0]);
      case "m":
        return this.#addMessage(values);
      case "r":
      case "l":
        return this.#endMessage(values);
      case "w":
        return this.#editMessage(values);
      case "o":
        return this.#addOperation(values);
      case "d":
        return this.#completeOperation(values);
      case "v":
        return this.#changeFields(values);
      case "x":
        return this.#changeLife(values);
      case "f":
        return this.#changeFault(values);
      case "c":
        return this.#changeCuts(values);
    }
  }

  /** @param {Json[]} values */
  #addMessage([start, took, from, to, name, , body = ""]) {
    this.messages.push({
      from: this.actors[from],
      to: this.actors[to],
      name: this.#messageNames[name],
      body,
      start,
      end: took < 0 ? Infinity : start + took,
      loss: null,
      heldAt: Infinity,
    });
  }

  /** @param {Json[]} values */
  #endMessage([end, index, loss = null]) {
    Object.assign(this.messages[index], { end, loss });
  }

  /** @param {Json[]} values */
  #editMessage([time, index, edit]) {
    const message = this.messages[index];
    if (edit === "hold") Object.assign(message, { heldAt: time, end: Infinity });
    if (edit === "deliver") message.end = time;
    if (edit === "lose") this.#endMessage([time, index, "drop"]);
  }

  /** @param {Json[]} values */
  #addOperation([start, process, node, f, input, index]) {
    this.operations.push({
      process,
      node: this.actors[node],
      f,
      input,
      output: null,
      error: null,
      result: null,
      start,
      end: Infinity,
      indices: [index],
    });
  }

  /** @param {Json[]} values */
  #completeOperation([end, number, result, output, error, index]) {
    const operation = this.operations[number];
    Object.assign(operation, { end, result, error, output: output ?? operation.input });
    operation.indices.push(index);
  }

  /** @param {Json[]} values */
  #changeFields([time, node, changes]) {
    const { states } = this.actors[node];
    const { life, fields } = states.at(-1) ?? INITIAL_STATE;
    const entries = Object.entries({ ...fields, ...changes }).filter(([, value]) => value !== null);
    states.push({ time, life, fields: Object.fromEntries(entries) });
  }

  /** @param {Json[]} values */
  #changeLife([time, node, event]) {
    const { states } = this.actors[node];
    const { fields } = states.at(-1) ?? INITIAL_STATE;
    states.push({
      time,
      life: LIFE_AFTER[event] ?? "down",
      fields: event === "start" ? {} : fields,
    });
  }

  /** @param {Json[]} values */
  #changeFault([time, id, begins, kind, targets]) {
    const active = this.#faultsById.get(id);
    if (active) active.end = Math.min(active.end, time);
    if (!begins) return;

    const fault = { kind, targets: targets.split(" "), start: time, end: Infinity };
    this.faults.push(fault);
    this.#faultsById.set(id, fault);
  }

  /** @param {Json[]} values */
  #changeCuts([time, ends]) {
    /** @type {[Actor, Actor][]} */
    const links = [];
    for (let index = 0; index < ends.length; index += 2) {
      links.push([this.actors[ends[index]], this.actors[ends[index + 1]]]);
    }
    this.cuts.push({ time, links });
  }
}

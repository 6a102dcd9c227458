// Warps the simulated time of a step, so that messages are visible and idle time is skipped.
// Positions are in beats: a message takes at least one beat, whatever its latency.

/** @import { RunModel } from "./model.js" */
/** @import { Figure } from "./protocol.js" */
/** @import { Actor, Message } from "./view.js" */

import { clamp } from "./svg.js";

/** The fraction of its way at which a lost, held or unfinished message stops. */
export const MIDWAY = 0.5;
const BEAT_MS = 480;
const STEP_MS_MIN = 600;
const STEP_MS_MAX = 3000;
/** A message in a crowded step departs early, to be visible for this long. */
const FLIGHT_MS_MIN = 260;
const IDLE_BEATS = 0.2;
/** A busier step runs at a constant speed, and shows a sample of its messages. */
const WARPED_MESSAGES_MAX = 400;
/** The clock waits this long before an instant while its zero-latency messages move, in µs. */
const JUST_BEFORE = 0.5;

export class Timeline {
  /** @type {{ beat: number, time: number }[]} */
  #keyframes = [];
  /** @type {Map<Message, { departure: number, arrival: number }>} */
  #trips = new Map();
  #beats = 0;
  #since;
  #end;

  /** @param {Figure} figure @param {RunModel} model @param {number} step */
  constructor(figure, model, step) {
    this.#since = model.steps[step - 1].end;
    this.#end = model.steps[step].end;
    this.#addKeyframe(0, this.#since);

    const moving = shownMessages(figure, model).filter(
      (message) => this.#includes(message.start) || this.#includes(message.end),
    );
    if (moving.length > WARPED_MESSAGES_MAX) this.#runEvenly(moving);
    else this.#warp(moving, model);

    const lastArrival = Math.max(this.#beats, ...[...this.#trips.values()].map((it) => it.arrival));
    this.#addKeyframe(lastArrival - this.#beats + IDLE_BEATS, this.#end);
    this.durationMs = clamp(this.#beats * BEAT_MS, STEP_MS_MIN, STEP_MS_MAX);
  }

  /** Returns the simulated time and the moving messages. @param {number} progress Below 1. */
  at(progress) {
    const beat = progress * this.#beats;
    const index = this.#keyframes.findLastIndex((keyframe) => keyframe.beat <= beat);
    const [before, after] = this.#keyframes.slice(index, index + 2);
    const elapsed = (beat - before.beat) / (after.beat - before.beat);
    const time = before.time + (after.time - before.time) * elapsed;

    const beatsMin = (FLIGHT_MS_MIN / this.durationMs) * this.#beats;
    const flights = [];
    for (const [message, trip] of this.#trips) {
      const departure = clamp(trip.arrival - beatsMin, 0, trip.departure);
      if (beat < departure || beat >= trip.arrival) continue;

      const from = this.#includes(message.start) ? 0 : MIDWAY;
      const to = this.#arrives(message) ? 1 : MIDWAY;
      const traveled = (beat - departure) / (trip.arrival - departure);
      flights.push({ message, fraction: from + (to - from) * traveled });
    }
    return { time, flights };
  }

  /** @param {Message[]} messages */
  #runEvenly(messages) {
    this.#addKeyframe(STEP_MS_MAX / BEAT_MS, this.#end);
    const beatOf = (/** @type {number} */ time) =>
      this.#beats * clamp((time - this.#since) / (this.#end - this.#since), 0, 1);

    const stride = Math.ceil(messages.length / WARPED_MESSAGES_MAX);
    for (const message of messages.filter((_, index) => index % stride === 0)) {
      this.#trips.set(message, { departure: beatOf(message.start), arrival: beatOf(message.end) });
    }
  }

  /** @param {Message[]} messages @param {RunModel} model */
  #warp(messages, model) {
    const spans = [...messages, ...model.operations, ...model.faults];
    const times = new Set(spans.flatMap(({ start, end }) => [start, end]));
    const instants = [...times].filter((time) => this.#includes(time)).sort((a, b) => a - b);
    const arriving = messages.filter((message) => this.#arrives(message));
    const startOf = (/** @type {Message} */ message) => Math.max(message.start, this.#since);

    let previous = this.#since;
    for (const instant of instants) {
      // The fastest message in flight sets the pace.
      const inFlight = arriving.filter(({ start, end }) => start < instant && end >= instant);
      const latency = Math.min(...inFlight.map((message) => message.end - startOf(message)));
      const beats = inFlight.length > 0 ? (instant - previous) / latency : IDLE_BEATS;
      this.#addKeyframe(beats, instant - JUST_BEFORE);

      for (const message of inFlight) {
        const departure = this.#trips.get(message)?.departure ?? 0;
        this.#trips.set(message, { departure, arrival: this.#beats });
      }

      const sent = messages.filter((message) => message.start === instant);
      this.#addKeyframe(this.#scheduleDepartures(sent), instant - JUST_BEFORE);
      this.#addKeyframe(0, instant);
      previous = instant;
    }
  }

  /** Orders the messages of one instant causally, and returns the beats that this takes.
   * @param {Message[]} messages */
  #scheduleDepartures(messages) {
    /** @type {Map<Actor, number>} */
    const delays = new Map();
    for (const message of messages) {
      const delay = delays.get(message.from) ?? 0;
      const departure = this.#beats + delay;
      this.#trips.set(message, { departure, arrival: departure + 1 });

      if (message.end === message.start && !message.loss) {
        delays.set(message.to, Math.max(delays.get(message.to) ?? 0, delay + 1));
      }
    }
    return Math.max(0, ...delays.values());
  }

  /** @param {number} beats The distance from the previous keyframe. @param {number} time */
  #addKeyframe(beats, time) {
    this.#beats += beats;
    this.#keyframes.push({ beat: this.#beats, time });
  }

  /** @param {number} time */
  #includes(time) {
    return time > this.#since && time <= this.#end;
  }

  /** @param {Message} message */
  #arrives(message) {
    return !message.loss && message.end <= this.#end;
  }
}

/** @param {Figure} figure @param {RunModel} model */
export function shownMessages(figure, model) {
  return model.messages.filter((message) => !figure.hide.includes(message.name));
}

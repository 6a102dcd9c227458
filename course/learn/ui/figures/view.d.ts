// The interface between a figure's frame and its views. Times are in µs, and lengths in CSS pixels.

import type { Point, Shapes } from "../../../../crates/squall-page/ui/drawing/types.js";
import type { RunModel } from "./model.js";
import type { Controls, Figure } from "./protocol.js";

/** Draws one frame from scratch. `mount.js` lists the views. */
export type View = (frame: Frame) => Drawing;

export interface Frame {
  figure: Figure;
  /** The whole run, including events after `time`. Each response of the engine has a new model. */
  model: RunModel;
  /** The input that has produced `model`. */
  controls: Controls;
  /** The available width, from about 280 to 700. Drawings are not scaled. */
  width: number;
  /** The simulated time to draw. */
  time: number;
  /** The index of the current step; 0 is the setup. */
  step: number;
  /** The end of the previous step, or -1. Events in `(since, time]` belong to the current one. */
  since: number;
  /** The elapsed fraction of the step's animation, which is 1 at rest. */
  progress: number;
  /** In a scene, the elapsed fraction of the time for reactions after the step's last event. */
  epilogue: number;
  /** The messages that are moving, each with the fraction of its way. Empty at rest. */
  flights: { message: Message; fraction: number }[];
  /** The operations of the violation. Empty until the last step is at rest. */
  marked: Operation[];
}

export interface Drawing {
  /** Must not depend on the presses, or the buttons would move. A phone has room for about 360. */
  height: number;
  /** The children of the `<svg>`, which has the class `view-NAME`. */
  shapes: Shapes;
  /** The text alternative. */
  description: string;
}

/** The picture and the words with which the tour tells a figure's story. */
export interface Scene {
  draw: View;
  /** Returns the caption of a resting frame, in at most 110 characters. */
  narrate(frame: Frame): string;
  fix?: Fix;
  /** Overrides the usual verdict on a run that has not reached the goal.
   * @param isAverted Whether the same presses reach the goal with other settings. */
  judge?(frame: Frame, isAverted: boolean): Verdict | null;
}

/** The change of settings that a reader is offered after breaking the system. */
export interface Fix {
  label: string;
  /** Returns settings that have the fix. They equal the argument if it has the fix already. */
  apply(settings: number[]): number[];
  /** The reason why the reader's presses do no harm now. */
  explain(frame: Frame): string;
}

export interface Verdict {
  kind: "broken" | "fixed" | "held" | "unreachable" | "remark";
  title: string;
  text: string;
  /** A button, and the input that it selects. */
  offer?: { label: string; controls: Controls };
}

export type { Point, Shapes };

/** A value whose structure depends on the workload. */
export type Json = ReturnType<typeof JSON.parse>;
export type Fields = Record<string, Json>;

export interface Actor {
  name: string;
  role: "node" | "service" | "client";
  /** The actor's complete state after each change. */
  states: ActorState[];
}

export interface ActorState {
  time: number;
  life: "up" | "down" | "paused";
  /** A node that is down keeps its last fields, until it restarts. */
  fields: Fields;
}

export interface Message {
  from: Actor;
  to: Actor;
  name: string;
  /** JSON text, or a summary. */
  body: string;
  start: number;
  /** The time of its arrival or loss, or `Infinity` if that is unknown. */
  end: number;
  /** The reason for its loss, such as "drop", "cut" or "down". */
  loss: string | null;
  /** The time at which a `hold` command stopped it, or `Infinity`. */
  heldAt: number;
}

export interface Operation {
  /** Negative for a manual request. */
  process: number;
  node: Actor | undefined;
  f: string;
  input: Json;
  /** The value of the completion, which is often the same as `input`. */
  output: Json;
  error: Json;
  result: "ok" | "fail" | "info" | null;
  start: number;
  /** `Infinity` if it has not completed by the end of the run. */
  end: number;
  /** The workload's own description of the completed operation, if the run has one. */
  sentence?: string;
  /** The history indices of the invocation and the completion. */
  indices: number[];
}

export interface Fault {
  kind: string;
  /** The names of the affected actors. */
  targets: string[];
  start: number;
  end: number;
}

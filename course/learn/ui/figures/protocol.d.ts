// The data of a live figure. `src/figures/` produces it; see `contributing/write-lessons.md`.

/** The JSON in a `figure.live` element. */
export interface EmbeddedFigure {
  figure: Figure;
  solution: Controls;
  /** The initial controls if the page has an engine, and otherwise the solution. */
  controls: Controls;
  run: FigureRun;
}

export interface Figure {
  source: string;
  name: string;
  goal: string;
  explanation: string;
  view: "cluster" | "ring" | "quorums" | "clocks" | "gossip" | "logs" | "queue" | "scale";
  /** The fields of the nodes' views to draw. */
  show: string[];
  /** The types of the messages to leave out. */
  hide: string[];
  buttons: [label: string, commands: string][];
  /** Whether each press starts a new run. */
  restarts: boolean;
  settings: { name: string; options: [label: string, flags: string][]; initial: number }[];
}

export interface Controls {
  /** The index of the selected option of each setting. */
  settings: number[];
  /** The indices of the buttons that were pressed, in order. */
  presses: number[];
}

export interface FigureRun {
  /** The setup, followed by one step for each press. `end` is in µs, like the times of rows. */
  steps: { end: number; events: string[]; problem: string | null }[];
  outcome: {
    isReached: boolean;
    isOver: boolean;
    violation: [name: string, description: string] | null;
    /** The history indices of the operations that are part of the violation. */
    operations: number[];
    /** The labels of the buttons without which a run that has held does not reach the goal. */
    skipped: string[];
  };
  /** See `crates/squall-view/src/scene/mod.rs`. */
  rows: unknown[][];
}

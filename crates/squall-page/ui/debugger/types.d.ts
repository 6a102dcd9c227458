// The interfaces between the debugging view, its parts, and the page that shows it.

import type { Child } from "./elements.js";
import type { Answer, Line, Overview, Print, Question, Questions, Scope, StepDetail } from "./protocol.js";

export type Ask = <Q extends Question>(question: Q) => Promise<Questions[Q["ask"]][1]>;

/** The page around the view. */
export interface Host {
  ask: Ask;
  /** Whether `ask` has only `SavedAnswers`. */
  isSaved?: boolean;
  /** Called once for each recording. */
  createCodeView(files: Overview["files"], onPick: OnPick): CodeView;
  /** What the terminal suggests about the failure, shown below the headline. */
  advice?: string | null;
  /** A lesson's hint, which is shown there too. */
  hint?: string | null;
  /** The page's own buttons, beside the headline. */
  buttons: Child[];
}

/** The answers in an exported page, by the id of a story's step. */
export interface SavedAnswers {
  open: Overview;
  step: Record<number, StepDetail>;
  variables: Record<number, Scope[]>;
  /** The origins of the wrong values, by their handles. */
  why: Record<string, Answer>;
}

/** A line of a file as it ran, counting from 1. */
export interface Place {
  file: string;
  line: number;
}

/** Called when the user chooses a line. A click leaves the focus in the code, for editing. */
export type OnPick = (place: Place, movesFocus: boolean) => void;

export interface CodeView {
  root: HTMLElement;
  /** Replaces all marks. A line has at most one. */
  mark(marks: Mark[]): void;
  reveal(place: Place): void;
}

export interface LineMark {
  line: number;
  className: string;
  /** The values to show after the line's text. */
  note: HTMLElement | null;
}

export type Mark = LineMark & Place;

export interface Position {
  detail: StepDetail;
  /** The selected line of the source. */
  place: Place | null;
  /** Its selected execution, unless it did not run in this step. */
  line: Line | null;
  /** A call stack that contains `line`, the innermost first. It is empty without a line. */
  stack: Line[];
}

/** A question whose result is an `Answer`. */
export type Inquiry = Extract<
  Question,
  { ask: "why" | "whyNot" | "whyRan" | "when" | "print" | "experiments" }
>;

/** The requests of the view's parts. They are handled in order, and errors are displayed. */
export interface Actions {
  select(step: number, line?: Line | null): void;
  /** Selects a line of the call stack, which stays as it is. */
  selectCaller(line: Line): void;
  /** `title` is the question as the user reads it, and `name` that of its value. */
  inquire(question: Inquiry, title: string, name?: string): void;
  /** Returns to the position at which the latest question was asked. */
  back(): void;
  addPrint(print: Print): void;
  removePrint(print: Print): void;
  enqueue(task: () => Promise<void>): void;
}

/** A row of a sequence diagram, in the form in which a saved run has it. */
export interface SequenceStep {
  /** The time in µs. */
  t: number | null;
  kind: string;
  /** Such as "n1", "n1 → n2 → n1" or "n1 → n2 n3 ↛ n4". */
  actors: string;
  text: string;
  /** The request to which the step belongs. */
  context?: string;
  /** In a story of servers, the application's line and its callers. */
  code?: StepLine[];
}

export interface StepLine extends Place {
  /** The statement, or an empty string if its source was not found. */
  code: string;
}

/** A failure of servers. At least one of its steps has a line. */
export interface ServerStory {
  headline: string;
  steps: SequenceStep[];
  /** The lines of each file, by node and path. */
  sources: Record<string, Record<string, string[] | undefined> | undefined>;
}

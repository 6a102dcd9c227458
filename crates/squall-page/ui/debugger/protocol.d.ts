// The questions that the debugging view asks about a failure, and their answers. `squall-debugger`
// implements them, and `squall debug --json` prints the same answers. A page sends a question as
// the command `debug JSON`. All texts come from programs, and are not escaped.

export interface Questions {
  open: [object, Overview];
  /** Lists the steps of the whole run, at most 200 at a time. */
  steps: [{ from: number; count: number }, Step[]];
  step: [{ step: number }, StepDetail];
  /** Returns the line `at` and its callers, the innermost first, at most 30 in all. */
  stack: [{ at: number }, Line[]];
  /** Returns the variables after the line `at`, or else after the whole step. */
  variables: [{ step: number; at?: number }, Scope[]];
  /** Returns the entries of a collection, at most 100 at a time. */
  entries: [{ value: string; from: number }, Variable[]];
  why: [{ value: string }, Answer];
  /** `wanted` is the value that the user expected, as typed. */
  whyNot: [{ value: string; wanted?: string }, Answer];
  /** Why did this line run? */
  whyRan: [{ at: number }, Answer];
  /** Lists the executions of a line around a step, or explains why it never ran. */
  when: [{ file: string; line: number; step?: number }, Answer];
  /** Replays the run with these prints in place of earlier ones, and lists their output. All ids
   * stay valid. After an error, the earlier recording remains. */
  print: [{ prints: Print[] }, Answer];
  /** Replays the run with one line changed at a time, and lists changes that make it pass. */
  experiments: [object, Answer];
}

export type Question = { [K in keyof Questions]: { ask: K } & Questions[K][0] }[keyof Questions];

export interface Overview {
  /** One sentence about the failure. */
  headline: string;
  /** Why there is no recording, or only a part of one. */
  notice: string | null;
  /** The nodes, including any that a lesson's rule plays. */
  nodes: string[];
  /** The sources as they ran. Without a recording there are none, and steps have no lines. */
  files: { path: string; text: string }[];
  story: Step[];
  /** The values of the wrong reply, with names such as `read_ok.value`. `at` sent them. */
  wrong: { step: number; at: number | null; variable: Variable }[];
  /** The id of the step at which the view opens. */
  decisive: number;
  stepCount: number;
  /** Whether `experiments` has an answer. */
  canExperiment?: boolean;
  prints: Print[];
}

export interface Print {
  file: string;
  line: number;
  expression: string;
}

/** A node handles one input, or something happens to the cluster. */
export interface Step {
  /** Its index among all steps of the run. */
  id: number;
  /** Its number in the story, from 1. */
  number: number | null;
  /** In µs since the start of the run. */
  t: number;
  kind: "message" | "request" | "timer" | "start" | "lost" | "fault" | "finding";
  /** The sender of its message: a node, a service, or a client such as "client 2". */
  from: string | null;
  /** The node that takes the step, or for which a lost message was meant. */
  node: string | null;
  /** The message, as in "vote term=2 granted=true", or a description. */
  text: string;
  /** A remark such as "arrives 300 ms late" or "a copy". */
  note: string | null;
  /** The step in which this handling began, if a handler has waited for this one. */
  continues: number | null;
  /** The few lines that the story shows, in order. */
  lines: Line[];
}

export interface StepDetail {
  step: Step;
  /** The lines of the whole handling, in order. If a handler has waited, they belong to several
   * steps. Only the last 2,000 are listed. */
  lines: Line[];
  /** The `at` of the line to select first. */
  focus: number | null;
  /** The step that sent this step's message. */
  cause: number | null;
  sent: Sent[];
  /** Output that no recorded line has printed, such as a library's stack trace. */
  prints: string[];
  /** The nodes that are down or paused, and the directed links that are cut. */
  down: string[];
  paused: string[];
  cuts: [string, string][];
}

/** One execution of a statement. */
export interface Line {
  /** Its index among all executions of the run. */
  at: number;
  step: number;
  t: number;
  node: string;
  file: string;
  line: number;
  /** The last line of the statement, or of its header. */
  end: number;
  function: string;
  /** Identifies the function within its file. */
  functionId: number;
  /** Identifies this call of the function. */
  call: number;
  /** The `at` of the line that made the call, unless the runtime or a library did. */
  caller: number | null;
  /** The number of its callers. */
  depth: number;
  /** The last line of the body, if the statement is a loop. */
  loopEnd: number | null;
  /** The statement on one line. */
  code: string;
  /** Whether a condition was true. */
  outcome: boolean | null;
  /** The values that it read, and the results of the functions that it called. */
  reads: Variable[];
  /** The values that it wrote. */
  changes: Variable[];
  sent: Sent[];
  /** What it printed, including the added prints. */
  prints: string[];
  exception: string | null;
}

export interface Sent {
  to: string;
  text: string;
  /** The fields of the message. Their `size` is 0. */
  fields: Variable[];
  isLost: boolean;
  /** The step that handles it. */
  step: number | null;
}

/** The variables of a node, or the local variables of the selected line's function. */
export interface Scope {
  node: string;
  function: string | null;
  variables: Variable[];
}

export interface Variable {
  /** Identifies this value at this time, for `why`, `whyNot` and `entries`. */
  value: string;
  /** An expression in a `Line`, and otherwise a name or a key. */
  name: string;
  /** The value, with long collections abbreviated. */
  text: string;
  /** Its earlier value, if the step has replaced one. If abbreviation would hide the change, this
   * and `text` show only the first part that differs. */
  before: string | null;
  /** Whether the step has changed it, or anything in it. In a call that began in this step, only a
   * change by the selected line counts. */
  isChanged: boolean;
  /** Whether it is a value of the wrong reply. */
  isWrong?: boolean;
  /** The number of its entries. */
  size: number;
}

export interface Answer {
  /** A sentence, which may be the whole answer. */
  title: string;
  /** Each `text` says how the line or step is involved, as in "set it" or "sent it in vote". */
  causes: { text: string; step: number; line: Line | null }[];
  /** Whether the chain ends at an origin that was not recorded. Its last cause says so. */
  isUnknown: boolean;
  /** The number of further causes or executions. */
  omitted: number;
}

// The interface between the worker and an interpreter. Every call after loading is synchronous.

import type { Request, SourceFile } from "../../course/learn/ui/protocol.d.ts";

/** A message to the worker, which answers with `EngineEvent`s or with `Crash`. */
export interface Job {
  request: Request;
  /** The interpreter to load first, if the request runs the learner's program. */
  language?: string;
  /** The contents of the lesson's directory, for a request that starts a run. */
  files?: Pick<SourceFile, "name" | "text">[];
  /** The engine's files by name, in the first job of a worker that cannot fetch them. */
  engineFiles?: Map<string, ArrayBuffer>;
  /**
   * The text of the lesson's starter program, for a job with `files`. squall's module embeds none.
   * A check recognizes an unchanged starter by it, and a story the learner's own lines.
   */
  starter?: string;
  /**
   * Makes the job a rehearsal: each program exits with an error after this many turns, which soon
   * ends a check, and the job's files and saved runs are deleted afterwards.
   */
  turnsMax?: number;
}

/** The worker's state is undefined after this message, so the page must replace it. */
export interface Crash {
  type: "crash";
  message: string;
}

/** Emscripten's `FS` of squall's module. All files of programs are below `/tmp`. */
// biome-ignore lint/suspicious/noExplicitAny: Emscripten's internals have no types.
export type FileSystem = any;

export interface ProgramSpec {
  /** The absolute path of the main file. */
  program: string;
  args: string[];
  cwd: string;
  env: Record<string, string>;
}

export interface Turn {
  /** A number is an exit code. No turn follows any status but "waiting". */
  status: "waiting" | "timed out" | number;
  stdout: string;
  stderr: string;
  /** The differences from an installed interpreter that the program has met, with their lines. */
  warnings?: string[];
}

/** One incarnation of a node. Neither method may throw because of the learner's code. */
export interface Program {
  /** Runs until the program waits for more input. `input` is whole lines, or "" at the end. */
  turn(input: string): Turn;
  /** Kills the program, as SIGKILL does: it flushes nothing. */
  stop(): void;
}

export interface Runtime {
  /** The program's code first runs in its first turn. */
  start(spec: ProgramSpec): Program;
}

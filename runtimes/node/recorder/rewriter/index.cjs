// Inserts calls of the runtime into a source file. Nothing is removed, and no line break is added.
//
// The rewriter uses none of Node.js's modules, because the site runs it in a browser.
"use strict";

const { describeParameters } = require("./bindings.cjs");
const { Edits } = require("./edits.cjs");
const { rewriteParts } = require("./expressions.cjs");
const { mapLines } = require("./mapping.cjs");
const { DETACHED, RESULT, RUNTIME, address, holderAt, holderName } = require("./names.cjs");
const { Outline } = require("./outline.cjs");
const { Scopes } = require("./scopes.cjs");
const { rethrow, rewriteResult, rewriteStatement } = require("./statements.cjs");
const { Survey } = require("./survey.cjs");
const { functionName, nameOf, quote, targets } = require("./syntax.cjs");

/** @import { Description, Export, Expression, Original } from "../types.d.ts" */
/** @import { Parse, Settings, Syntax } from "../types.d.ts" */
/** @import { Accesses } from "./accesses.cjs" */
/** @import { Entry } from "./outline.cjs" */
/** @import { Scope } from "./scopes.cjs" */
/**
 * @typedef {object} Context the surroundings of a syntax node
 * @property {FileRewriter} file
 * @property {Scope} scope the function or the module
 * @property {number} function its index
 * @property {string} frame the code for its frame
 * @property {string[]} locals the inserted variables that it must declare
 * @property {Syntax} [class]
 * @property {Entry} [statement]
 * @property {Accesses} [accesses]
 * @property {Entry} [parent]
 * @property {string} [branch]
 */
/**
 * @typedef {object} Input
 * @property {string} file the absolute path
 * @property {string} text
 * @property {string} code the text, with spaces in place of any types
 * @property {"script" | "module"} sourceType
 * @property {Original} [original] the file to describe instead, if this one is a compiler's output
 * @property {Set<unknown>} [getters] the names of the program's getters, whose results are followed
 */
/** @typedef {{ code: string, edits: Edits, description: Description }} Rewritten */

/** The version of the descriptions that have flows. */
const FORMAT_VERSION = 2;
/** Every released version of the library begins with this, whatever its file is called. */
const LIBRARY_HEADER = /^\/\*\*\s+\* A node of a distributed system that speaks JSON lines/;

/** Returns whether a file other than the main one is recorded.
 * @param {string} file @param {string} text @param {Settings} settings */
function isRecorded(file, text, settings) {
  const path = relativePath(file, settings);
  if (path === file || /(^|\/)(node_modules\/|squall\.[cm]?js$)/.test(path)) return false;
  return !LIBRARY_HEADER.test(text);
}

/** @param {string} file @param {Settings} settings */
function relativePath(file, { root }) {
  const prefix = root.replace(/\/?$/, "/");
  return file.startsWith(prefix) ? file.slice(prefix.length) : file;
}

/** Throws if the file has invalid or unsupported syntax.
 * @param {Input} input @param {Settings} settings @param {Parse} parse acorn's function
 * @returns {Rewritten} */
function rewrite(input, settings, parse) {
  const shown = input.original ?? input;
  const path = input.original?.path ?? relativePath(input.file, settings);
  const prints = (settings.prints ?? []).map((print, index) => ({ ...print, index }));
  const probes = prints.filter(({ file }) => file === path || file === shown.file);

  const rewriter = new FileRewriter(input, parse, settings.isServer);
  rewriter.rewriteModule();
  const { statements, checks } = rewriter.outline.finish(probes);

  const { edits, functions, program } = rewriter;
  const source = { v: FORMAT_VERSION, path, text: shown.text, functions, statements };
  const description = { source, checks, exports: program.body.flatMap(listExports) };
  return { code: edits.apply(), edits, description };
}

class FileRewriter {
  outline = new Outline();
  /** @type {Description["source"]["functions"]} */
  functions = [{ name: "<module>", line: 1 }];
  /** The callbacks that unrecorded code calls, each with its callee if that visits a list.
   * @type {Map<Syntax, Syntax | undefined>} */
  visitors = new Map();
  /** The collection whose pairs a call such as `entries()` lists.
   * @type {Map<Syntax, Expression>} */
  entries = new Map();
  /** The expressions for the results of `map`, by callback. @type {Map<Syntax, Expression[]>} */
  mappings = new Map();
  /** The inserted variable that keeps an expression's value. @type {Map<Syntax, string>} */
  temporaries = new Map();
  /** The offsets of the tokens that the tree does not locate. @type {Record<string, number[]>} */
  #tokens = { ")": [], "=>": [] };
  #moduleFrame;

  /** @param {Input} input @param {Parse} parse */
  constructor({ file, code, sourceType, original, getters }, parse, isServer = false) {
    this.getters = getters;
    this.isServer = isServer;
    this.code = code;
    this.program = parse(code, {
      ecmaVersion: "latest",
      sourceType,
      locations: true,
      allowHashBang: true,
      allowReturnOutsideFunction: sourceType === "script",
      onToken: (/** @type {{ type: { label: string }, start: number }} */ { type, start }) =>
        this.#tokens[type.label]?.push(start),
    });
    /** The module's statements that are recorded. @type {Syntax[]} */
    this.recorded = original ? mapLines(this.program, original) : this.program.body;
    this.scopes = new Scopes(this.program);
    this.survey = new Survey(this.program, this.scopes);
    this.edits = new Edits(code);
    this.#moduleFrame = `${RUNTIME}.module(${quote(file)})`;
  }

  /** @param {")" | "=>"} token @param {number} offset */
  tokenBefore(token, offset) {
    return Number(this.#tokens[token].findLast((start) => start < offset));
  }

  rewriteModule() {
    const { body } = this.program;
    if (body.length === 0) return;

    const scope = this.scopes.of(this.program);
    const frame = holderName(scope);
    const locals = [`${frame}=${this.#moduleFrame}`];
    const prologue = this.edits.insert(afterDirectives(body) ?? body[0].start);
    this.rewriteStatements(this.recorded, { file: this, scope, function: 0, frame, locals });

    prologue.text = `;var ${locals};${reportParameters(scope, false)};`;
    this.edits.insert(body.at(-1).end, `;${frame}.exit();`);
  }

  /** @param {Syntax[]} statements @param {Context} context */
  rewriteStatements(statements, context) {
    for (const statement of statements) rewriteStatement(statement, context);
  }

  /** @param {Syntax} node @param {Context} outer @param {Syntax} [parent] */
  rewriteFunction(node, outer, parent) {
    const { body, expression: isConcise } = node;
    const scope = this.scopes.of(node);
    const frame = holderName(scope);
    const locals = [RESULT];
    const context = { file: this, scope, function: this.functions.length, frame, locals };
    this.#describeFunction(node, outer, parent);

    // Default values are evaluated before the frame exists.
    const header = { ...outer, frame: DETACHED, accesses: undefined };
    for (const parameter of node.params) rewriteParts(parameter, header, false);

    const start = isConcise
      ? this.tokenBefore("=>", body.start) + "=>".length
      : (afterDirectives(body.body) ?? body.start + 1);
    const prologue = this.edits.insert(start, isConcise ? "{" : ";");
    if (isConcise) {
      const { start: offset, end, loc } = body;
      const result = { type: "ReturnStatement", argument: body, start: offset, end, loc };
      const inner = this.outline.add(result, context);
      this.outline.mark(inner, start, "", ";return(");
      rewriteResult(body, inner);
    } else {
      this.rewriteStatements(body.body, context);
      // The lines of a callback do not belong to the statement that passes it.
      if (outer.statement && body.loc.end.line > body.loc.start.line) {
        outer.statement.end = Math.min(outer.statement.end, body.loc.start.line);
      }
    }

    const awaitsSuper = parent?.kind === "constructor" && Boolean(outer.class?.superClass);
    const bindings = [...scope.iterated].map((it) => `${frame}.bind(${address(it, node.start)})`);
    locals.push(`${frame}=${this.#outerFrame(node, outer)}.enter(${context.function})`);
    prologue.text += `var ${locals};try{${[...bindings, ...reportParameters(scope, awaitsSuper)]};`;

    const epilogue = `}${rethrow(frame)}finally{${frame}.exit(${RESULT})}`;
    if (isConcise) this.edits.insert(node.end, `)${epilogue}}`);
    else this.edits.insert(body.end - 1, epilogue);
  }

  /** @param {Syntax} node @param {Context} outer @param {Syntax} [parent] */
  #describeFunction(node, outer, parent) {
    const isConstructor = parent?.kind === "constructor";
    const type = isConstructor ? (outer.class?.id?.name ?? "constructor") : undefined;
    const name = type ?? functionName(node, parent);
    const parameters = describeParameters(node, name, this);
    const bound = this.survey.bound.has(name) ? node.params.length : undefined;
    for (const mapping of this.mappings.get(node) ?? []) mapping.results = this.functions.length;
    this.functions.push({ name, line: node.loc.start.line, class: type, bound, parameters });
  }

  /** @param {Syntax} node @param {Context} outer */
  #outerFrame(node, { scope }) {
    const frame = holderAt(scope, node.start);
    // In a cycle of imports, a function can be called before its module has begun.
    return scope.parent ? frame : `(${frame}??=${this.#moduleFrame})`;
  }
}

/** @param {Syntax[]} statements */
function afterDirectives(statements) {
  return statements.findLast(({ directive }) => directive !== undefined)?.end;
}

/** @param {Scope} scope @param {boolean} awaitsSuper whether `this` is still uninitialized */
function reportParameters(scope, awaitsSuper) {
  const frame = holderName(scope);
  return [...scope.variables.values()]
    .filter(({ kind, isUsed }) => kind === "parameter" && isUsed)
    .filter(({ name }) => !awaitsSuper || name !== "this")
    .map(({ name }) => `${frame}.set(${frame},${quote(name)},${name})`);
}

/** @param {Syntax} node @returns {Export[]} */
function listExports({ type, declaration, specifiers, source, exported }) {
  const from = source?.value;
  if (type === "ExportAllDeclaration" && !exported) return [{ exported: "*", name: "*", from }];
  if (type !== "ExportNamedDeclaration") return [];

  if (declaration) {
    return targets(declaration.id ?? declaration).map(({ name }) => ({ exported: name, name }));
  }
  return specifiers.map((/** @type {Syntax} */ { exported, local }) => ({
    exported: nameOf(exported),
    name: nameOf(local),
    from,
  }));
}

module.exports.FileRewriter = FileRewriter;
module.exports.isRecorded = isRecorded;
module.exports.rewrite = rewrite;

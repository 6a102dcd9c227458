// Lists the paths that one statement reads and writes, and the functions that it calls.
"use strict";

const { changedBy, children, nameOf, setOf, takesName, targets } = require("./syntax.cjs");

/** @import { Key, Path, Read, Syntax } from "../types.d.ts" */
/** @import { Scopes } from "./scopes.cjs" */

const LOOKUPS = setOf("get has at hasOwnProperty");
const LENGTHS = setOf("length size");
const CONVERSIONS = setOf("String Number parseInt stringify");
const KEYED_MUTATORS = setOf("set delete");
const MUTATORS = setOf("add clear push pop shift unshift splice sort reverse fill copyWithin");
const REFLECTIVE_MUTATORS = setOf("assign defineProperty defineProperties deleteProperty set");
/** Frequent methods of the language and of squall's library that change no recorded data. */
const OBSERVERS = setOf(`map filter slice concat find findIndex some every includes indexOf join
  keys values entries forEach reduce send reply rpc on after now fresh always sometimes agree`);

class Accesses {
  /** @type {Read[]} */
  reads = [];
  /** @type {Path[]} */
  writes = [];
  /** @type {Set<string>} */
  calls = new Set();
  /** The paths that may change without a report. A final `null` stands for every key.
   * @type {Path[]} */
  unreported = [];
  #scopes;
  #code;

  /** @param {Scopes} scopes @param {string} code */
  constructor(scopes, code) {
    this.#scopes = scopes;
    this.#code = code;
  }

  /** @param {Syntax} node an expression or a declaration @param {string} [field] */
  visit(node, field) {
    if (takesName(node)) return;

    if (node.type === "VariableDeclarator") this.#visitDeclarator(node);
    else if (changedBy(node).length > 0) this.#visitChange(node, field);
    else if (this.#read(node, field)) this.#visitKeys(node, field);
    else if (node.callee) this.#visitCall(node, field);
    else {
      const inner = node.type === "Property" ? (nameOf(node) ?? field) : field;
      for (const child of children(node)) this.visit(child, inner);
    }
  }

  /** @param {Syntax} pattern */
  write(pattern) {
    for (const target of targets(pattern)) {
      const path = this.path(target);
      if (path) this.writes.push(path);

      if (path) this.#visitKeys(target);
      else this.visit(target);
    }
  }

  /** @param {Syntax} node @returns {Path | undefined} */
  path(node) {
    if (node.type === "ChainExpression") return this.path(node.expression);
    if (node.operator === "??=" || node.operator === "||=") return this.path(node.left);

    const step = lastStep(node);
    if (!step) {
      const variable = this.#scopes.variable(node);
      return variable && variable.kind !== "function" ? [variable.key] : undefined;
    }

    const base = this.path(step.object);
    if (!base || isLength(node)) return base;
    return [...base, step.key ? this.key(step.key) : String(step.name)];
  }

  /** @param {Syntax} node @returns {Key} */
  key(node) {
    const { operator, left, right, argument } = node;
    if (typeof node.value === "string" || Number.isSafeInteger(node.value)) return node.value;
    if (operator === "-" && Number.isSafeInteger(argument?.value)) return -argument.value;

    const sign = operator?.startsWith("-") ? -1 : 1;
    if (node.type === "UpdateExpression") return plus(this.key(argument), node.prefix ? sign : 0);
    if ((operator === "+" || operator === "-") && Number.isSafeInteger(right?.value)) {
      return plus(this.key(left), sign * right.value);
    }

    const converted = convertedValue(node);
    const path = operator ? undefined : this.path(converted ?? node);
    if (!path) return null;
    if (isLength(node)) return { length: path };
    return converted ? { path, convert: true } : { path };
  }

  /** Returns whether the expression is a path. @param {Syntax} node @param {string} [field] */
  #read(node, field) {
    const path = this.path(node);
    if (!path) return false;

    const shown = isLength(node) ? node.object : node;
    const text = this.#text(shown);
    if (!this.reads.some((read) => read.text === text && read.field === field)) {
      this.reads.push({ text, path, field });
    }
    return true;
  }

  /** Removes line breaks, and the spaces that have replaced types. @param {Syntax} node */
  #text(node) {
    const text = this.#code.slice(node.start, node.end);
    return text.replace(/\s+(?=[.[\])])/g, "").replace(/\s+/g, " ");
  }

  /** @param {Syntax} node a path @param {string} [field] */
  #visitKeys(node, field) {
    if (node.type === "ChainExpression") this.#visitKeys(node.expression, field);
    if (node.type === "AssignmentExpression") this.visit(node, field);

    const step = lastStep(node);
    if (!step) return;

    if (node.callee) this.calls.add(String(nameOf(node.callee)));
    this.#visitKeys(step.object, field);
    if (step.key) this.visit(step.key, field);
  }

  /** @param {Syntax} node */
  #visitDeclarator({ id, init }) {
    this.write(id);
    if (!init) return;

    // `const { term } = body` reads only `body.term`.
    const base = this.path(init);
    const names = id.properties?.map(nameOf);
    if (base && names?.every(Boolean)) {
      for (const name of names) {
        this.reads.push({ text: `${this.#text(init)}.${name}`, path: [...base, name] });
      }
      this.#visitKeys(init);
    } else {
      this.visit(init);
    }
  }

  /** @param {Syntax} node @param {string} [field] */
  #visitChange(node, field) {
    const target = node.left ?? node.argument;
    if (node.operator !== "=" && node.operator !== "delete") this.#read(target, field);
    this.write(target);
    if (node.right) this.visit(node.right, field);
  }

  /** @param {Syntax} node @param {string} [field] */
  #visitCall({ callee, arguments: args }, field) {
    const name = nameOf(callee);
    if (name) this.calls.add(name);

    const receiver = callee.object && this.path(callee.object);
    if (receiver && KEYED_MUTATORS.has(name) && args.length > 0) {
      // Like an assignment to one entry, this does not depend on the others.
      this.writes.push([...receiver, this.key(args[0])]);
      this.#visitKeys(callee.object, field);
    } else {
      if (receiver && MUTATORS.has(name)) this.writes.push(receiver);
      else this.#noteOperands(callee, args);
      this.visit(name && callee.object ? callee.object : callee, field);
    }
    for (const argument of args) this.visit(argument, field);
  }

  /** Notes what the callee can change if it is not recorded.
   * @param {Syntax} callee @param {Syntax[]} args */
  #noteOperands(callee, args) {
    const name = nameOf(callee);
    const isReflective =
      ["Object", "Reflect"].includes(callee.object?.name) && REFLECTIVE_MUTATORS.has(name);
    if (!isReflective && (OBSERVERS.has(name) || !this.path(callee))) return;

    for (const operand of isReflective ? [args[0]] : [callee.object, ...args]) {
      const path = operand && this.path(operand);
      if (path) this.unreported.push([...path, null]);
      if (path && isReflective) this.writes.push(path);
    }
  }
}

/** `this.size` is usually an ordinary field. @param {Syntax} node */
function isLength(node) {
  return node.object && node.object.type !== "ThisExpression" && LENGTHS.has(nameOf(node));
}

/** Splits the lookup of an entry.
 * @param {Syntax} node @returns {{ object: Syntax, key?: Syntax, name?: string } | undefined} */
function lastStep(node) {
  const { object, callee, arguments: args } = node;
  if (object) return { object, key: node.computed && node.property, name: nameOf(node) };
  if (node.operator === "in") return { object: node.right, key: node.left };
  if (!callee?.object || callee.object.type === "ThisExpression") return undefined;

  const name = nameOf(callee);
  if (LOOKUPS.has(name) && args.length === 1) return { object: callee.object, key: args[0] };
  if (name === "hasOwn" && args.length === 2) return { object: args[0], key: args[1] };
  return undefined;
}

/** Returns the `x` of `String(x)` and its equivalents.
 * @param {Syntax} node @returns {Syntax | undefined} */
function convertedValue({ callee, arguments: args, quasis, expressions }) {
  if (quasis?.length === 2 && !quasis[0].value.raw && !quasis[1].value.raw) return expressions[0];
  if (!callee) return undefined;
  if (nameOf(callee) === "toString") return callee.object;
  return CONVERSIONS.has(nameOf(callee)) ? args[0] : undefined;
}

/** @param {Key} key @param {number} amount @returns {Key} */
function plus(key, amount) {
  return key && typeof key === "object" ? { ...key, plus: (key.plus ?? 0) + amount } : null;
}

module.exports.Accesses = Accesses;

// Derives the flows of one statement: which values it copies, and where it puts them.
//
// The debugger evaluates an expression in the state at the statement's beginning. The syntax is
// therefore visited in the order of evaluation, and a path that may have changed is unknown.
"use strict";

const { Accesses } = require("./accesses.cjs");
const { evaluateCall } = require("./calls.cjs");
const { Sites } = require("./sites.cjs");
const { children, isSpread, nameOf, setOf, takesName } = require("./syntax.cjs");

/** @import { Dynamic, Expression, Flow, Key, Path, Syntax, Target } from "../types.d.ts" */
/** @import { FileRewriter } from "./index.cjs" */

const CONDITIONAL_ASSIGNMENTS = setOf("??= ||= &&=");
const COMPARISONS = setOf("== != === !== < <= > >= in instanceof !");
const LOOKUPS = setOf("get at");

class Flows {
  sites = new Sites(this);
  /** Stands for a value whose origin the syntax does not tell. */
  unknown = this.sites.unknown;
  /** Set while the visited code may be skipped in an execution of the statement. */
  isConditional = false;
  /** The paths that may have changed since the statement began. @type {Path[]} */
  changed = [];
  /** The values that may be the subject of a `give` event. @type {Expression[]} */
  given = [];
  /** @type {Map<string, Flow>} */
  #flows = new Map();
  /** The values of the variables that the statement has declared. @type {Map<Key, Expression>} */
  #declared = new Map();
  /** @type {Dynamic[]} */
  #receives = [];
  #hasWaited = false;
  #accesses;

  /** @param {FileRewriter} file */
  constructor(file) {
    this.file = file;
    this.#accesses = new Accesses(file.scopes, file.code);
  }

  /** Returns the fields of the statement's description. */
  finish() {
    if (this.given.length > 0) this.add("given", this.either(this.given));

    // With several `take` events, the debugger could not tell which one is meant.
    if (this.#receives.length > 1) {
      for (const expression of this.#receives) {
        expression.either = [expression.receive];
        delete expression.receive;
      }
    }

    // A result without a flow is unknown anyway, and so needs no site.
    const flows = [...this.#flows.values()].filter(
      ({ to, from }) => to !== "result" || from !== this.unknown,
    );
    return { flows, sites: this.sites.finish(flows) };
  }

  /** Adds a flow. Several flows to one target are alternatives.
   * @param {Target} to @param {Expression} from */
  add(to, from) {
    const name = JSON.stringify(to);
    const earlier = this.#flows.get(name);
    if (!earlier) this.#flows.set(name, { to, from });
    else if (typeof to === "string" || to.path) earlier.from = this.either([earlier.from, from]);
    else earlier.from = this.unknown;
  }

  /** Adds a flow whose event does not tell which call it is about. With several, it is unknown.
   * @param {string} to @param {Expression} from */
  addUnique(to, from) {
    const earlier = this.#flows.get(JSON.stringify(to));
    if (!earlier) this.add(to, from);
    else if (earlier.from !== from) earlier.from = this.unknown;
  }

  /** Notes the new contents of a list. @param {Path} path @param {Expression} contents */
  replace(path, contents) {
    const from = this.isConditional ? this.either([contents, { read: path }]) : contents;
    this.add({ replace: path }, from);
    this.changed.push(path);
  }

  /** @param {Syntax} node a variable declaration */
  declare(node, isRepeated = false) {
    for (const { id, init } of node.declarations) {
      const from = init ? this.value(init) : null;
      this.assign(id, from);
      const [key] = (id.name && this.place(id)) || [];
      if (key && !isRepeated) this.#declared.set(key, from);
    }
  }

  /** @param {Syntax} pattern @param {Expression} from */
  assign(pattern, from) {
    switch (pattern.type) {
      case "VariableDeclaration":
        this.assign(pattern.declarations[0].id, from);
        break;
      case "AssignmentPattern":
        this.assign(pattern.left, { first: [from, this.optional(pattern.right)] });
        break;
      case "ObjectPattern":
        for (const property of pattern.properties) {
          if (this.file.getters?.has(nameOf(property))) this.sites.callbacks.add(nameOf(property));
          if (property.argument)
            this.assign(property.argument, { fields: [[{ all: true }, from]] });
          else this.assign(property.value, this.member(from, this.#nameOrKey(property)));
        }
        break;
      case "ArrayPattern":
        for (const [index, element] of pattern.elements.entries()) {
          if (element?.argument)
            this.assign(element.argument, from && { slice: from, from: index });
          else if (element) this.assign(element, this.member(from, index));
        }
        break;
      default:
        this.#store(this.#evaluateTarget(pattern), from);
    }
  }

  /** Returns the expression for a value, and notes the effects of evaluating it.
   * @param {Syntax} node @returns {Expression} */
  value(node) {
    if (takesName(node)) return null;

    switch (node.type) {
      case "Literal":
        return isConstant(node) ? { constant: node.value } : null;
      case "Identifier":
      case "ThisExpression":
        return this.#variable(node);
      case "ChainExpression":
        return this.value(node.expression);
      case "MemberExpression":
        return this.#property(node);
      case "CallExpression":
      case "NewExpression":
        return evaluateCall(node, this);
      case "ObjectExpression":
        return { fields: node.properties.map((/** @type {Syntax} */ entry) => this.#field(entry)) };
      case "ArrayExpression":
        return { items: this.items(node.elements) };
      case "ConditionalExpression":
        return this.#choice(node);
      case "LogicalExpression":
        return this.#logical(node);
      case "SequenceExpression":
        return this.items(node.expressions).at(-1);
      case "AssignmentExpression":
      case "UpdateExpression":
        return this.#change(node);
      case "AwaitExpression":
      case "YieldExpression":
        return this.#suspension(node);
      default:
        return this.#operation(node);
    }
  }

  /** Like `value`, for code that may be skipped. @param {Syntax} node */
  optional(node) {
    return this.optionally(() => this.value(node));
  }

  /** @param {() => Expression} evaluate visits code that may be skipped @returns {Expression} */
  optionally(evaluate) {
    const { isConditional } = this;
    this.isConditional = true;
    const value = evaluate();
    this.isConditional = isConditional;
    return value;
  }

  /** @param {(Syntax | null)[]} nodes arguments or items @returns {Expression[]} */
  items(nodes) {
    return nodes.map((node) => {
      if (node?.type === "SpreadElement") return { all: this.value(node.argument) };
      return node && this.value(node);
    });
  }

  /** Returns an entry of a value as it is now. @param {Expression} object @param {Key} key */
  entry(object, key) {
    const path = object?.read && [...object.read, key];
    const isStale = path && (this.#hasWaited || this.#hasChanged(path));
    return isStale ? this.unknown : this.member(object, key);
  }

  /** @param {Expression} object @param {Key} key @returns {Expression} */
  member(object, key) {
    // A computed collection may still have older entries.
    if (object === null || object === this.unknown) return this.unknown;

    if (object.read && isPathKey(key)) return { read: [...object.read, key] };
    const isPlainList = object.items && !object.items.some(isSpread);
    if (isPlainList && typeof key === "number") return object.items.at(key) ?? null;
    return { member: object, key };
  }

  /** @param {Expression[]} choices @returns {Expression} */
  either(choices) {
    const distinct = new Set(
      choices.flatMap((choice) => (choice?.test ? [choice] : (choice?.either ?? [choice]))),
    );
    return distinct.size === 1 ? [...distinct][0] : { either: [...distinct] };
  }

  /** @param {Expression} otherwise the value if there is no `take` event */
  receive(otherwise) {
    const expression = { receive: otherwise };
    this.#receives.push(expression);
    return expression;
  }

  /** Returns the key that an expression computes. Call it before `value`.
   * @param {Syntax} node @returns {Key} */
  key(node) {
    const key = this.#accesses.key(node);
    if (typeof key !== "object" || key === null) return key;

    const path = key.path ?? key.length ?? [];
    if (!this.#hasChanged(path)) return this.#hasWaited && path.length > 1 ? null : key;
    const isDeclared = path.length === 1 && this.#declared.has(path[0]);
    return isDeclared && key.path && !key.plus ? { assigned: String(path[0]) } : null;
  }

  /** Returns the path of a place that can be changed. A copy of it has none.
   * @param {Syntax} node @returns {Path | undefined} */
  place(node) {
    if (node.type === "ChainExpression") return this.place(node.expression);
    if (CONDITIONAL_ASSIGNMENTS.has(node.operator)) return this.place(node.left);

    const method = node.callee?.object && nameOf(node.callee);
    const object = method ? node.callee.object : node.object;
    if (!object) {
      const variable = this.file.scopes.variable(node);
      return variable && [variable.key];
    }

    const base = this.place(object);
    if (!base || method === "set" || method === "add") return base;
    if (method && !(LOOKUPS.has(method) && node.arguments.length === 1)) return undefined;

    const keyNode = method ? node.arguments[0] : node.computed && node.property;
    const key = keyNode ? this.key(keyNode) : String(nameOf(node));
    return [...base, isPathKey(key) ? key : null];
  }

  /** @param {Syntax} node @returns {Expression} */
  #variable(node) {
    const variable = this.file.scopes.variable(node);
    if (!variable) return node.name === "undefined" ? null : this.unknown;

    const { key, kind, isCaptured } = variable;
    if (this.#declared.has(key)) return this.#declared.get(key);
    const isShared = isCaptured && (kind === "let" || kind === "var");
    const isStale = this.#hasChanged([key]) || (this.#hasWaited && isShared);
    return isStale ? this.unknown : { read: [key] };
  }

  /** @param {Syntax} node @returns {Expression} */
  #choice({ test, consequent, alternate }) {
    const decider = this.value(test);
    const start = this.sites.count;
    const first = this.optional(consequent);
    const middle = this.sites.count;
    const second = this.optional(alternate);
    this.sites.mergeBranches(start, middle);

    const other = this.sites.merged(second);
    const value = this.#conditional(isUnconverted(test) && decider, first, other);
    if (this.file.isServer && value?.either && !value.test) this.sites.noteChoice(value);
    return value;
  }

  /** @param {Syntax} node @returns {Expression} */
  #logical({ operator, left, right }) {
    const first = this.value(left);
    const second = this.optional(right);
    if (operator === "??") return this.either([first, second]);

    // A comparison is the result only if it ends the evaluation.
    const isOr = operator === "||";
    const early = second && COMPARISONS.has(left.operator) ? { constant: isOr } : first;
    const test = isUnconverted(left) && first;
    return isOr ? this.#conditional(test, early, second) : this.#conditional(test, second, early);
  }

  /** @param {Expression} test @param {Expression} ifTrue @param {Expression} ifFalse */
  #conditional(test, ifTrue, ifFalse) {
    const isDecidable = test?.read && ifTrue !== ifFalse;
    return isDecidable ? { either: [ifTrue, ifFalse], test } : this.either([ifTrue, ifFalse]);
  }

  /** Returns the values that an index adds, and those that it subtracts.
   * @param {Syntax} node @returns {{ add: Expression[], subtract: Expression[] }} */
  #terms(node) {
    if (node.type !== "BinaryExpression" || !/^[+-]$/.test(node.operator)) {
      const value = this.value(node);
      const isExact = isUnconverted(node) || node.type === "Literal" || value?.call === 0;
      return { add: [isExact ? value : null], subtract: [] };
    }

    const [left, right] = [this.#terms(node.left), this.#terms(node.right)];
    const [added, subtracted] =
      node.operator === "+" ? [right.add, right.subtract] : [right.subtract, right.add];
    return { add: [...left.add, ...added], subtract: [...left.subtract, ...subtracted] };
  }

  /** @param {Syntax} node @returns {Expression} */
  #property(node) {
    const entry = this.entry(this.value(node.object), this.#nameOrKey(node));
    if (this.file.getters?.has(nameOf(node))) return this.sites.addGetter(nameOf(node), entry);

    const name = node.object.type !== "ThisExpression" && nameOf(node);
    if (name === "length" && !this.file.survey.fields.has(name)) return null;
    // Only an object that is not a collection has such an entry.
    return name === "size" || name === "length" ? { first: [entry, null] } : entry;
  }

  /** @param {Syntax} node a member or a property @returns {Key} */
  #nameOrKey(node) {
    if (!node.computed) return String(nameOf(node));

    const key = this.key(node.property ?? node.key);
    const terms = this.#terms(node.property ?? node.key);
    return key ?? ([...terms.add, ...terms.subtract].includes(null) ? null : terms);
  }

  /** @param {Syntax} property */
  #field(property) {
    if (property.argument) return [{ all: true }, this.value(property.argument)];
    const key = this.#nameOrKey(property);
    return [key, property.kind === "init" ? this.value(property.value) : this.unknown];
  }

  /** @param {Syntax} node an assignment or an increment @returns {Expression} */
  #change(node) {
    const target = node.left ?? node.argument;
    if (target.type.endsWith("Pattern")) {
      const from = this.value(node.right);
      this.assign(target, from);
      return from;
    }

    const path = this.place(target);
    const previous = this.value(target);
    if (CONDITIONAL_ASSIGNMENTS.has(node.operator)) {
      const from = this.optional(node.right);
      this.#store(path, from);
      return this.either([previous, from]);
    }

    const operand = node.right && this.value(node.right);
    const from = node.operator === "=" ? operand : null;
    this.#store(path, from);
    return node.type === "UpdateExpression" && !node.prefix ? previous : from;
  }

  /** @param {Syntax} target */
  #evaluateTarget(target) {
    const path = this.place(target);
    if (target.object) this.value(target);
    return path;
  }

  /** @param {Path | undefined} path @param {Expression} from */
  #store(path, from) {
    if (!path) return;

    this.add({ path }, from);
    this.changed.push(path.length > 1 && path.at(-1) === "length" ? path.slice(0, -1) : path);
    this.#declared.delete(path[0]);
  }

  /** @param {Syntax} node @returns {Expression} */
  #suspension({ type, argument, delegate }) {
    const operand = argument && this.value(argument);
    this.#hasWaited = true;
    if (type === "AwaitExpression") return this.receive(operand);

    if (!delegate) this.given.push(operand);
    return this.unknown;
  }

  /** An operation computes its value, unless it only converts its operand.
   * @param {Syntax} node @returns {Expression} */
  #operation(node) {
    const { type, operator, argument, right, quasis } = node;
    const operands = children(node).map((child) => this.value(child));
    if (operator === "delete") this.changed.push(this.place(argument) ?? [""]);

    if (quasis) {
      const text = quasis.map((/** @type {Syntax} */ { value }) => value.cooked).join("_");
      if (quasis.length === 1) return { constant: text };
      const isConversion = quasis.length === 2 && /^_\n?$/.test(text);
      return isConversion ? operands[children(node).indexOf(node.expressions[0])] : null;
    }
    if (operator === "+" && (argument || right.value === "\n")) return operands[0];
    if (operator === "-" && typeof argument?.value === "number" && isConstant(argument)) {
      return { constant: -argument.value };
    }
    return type === "TaggedTemplateExpression" ? this.unknown : null;
  }

  /** @param {Path} path */
  #hasChanged(path) {
    const mayBeEqual = (/** @type {Key} */ left, /** @type {Key} */ right) =>
      typeof left === "object" || typeof right === "object" || String(left) === String(right);
    return this.changed.some(
      (changed) =>
        changed.length <= path.length && changed.every((key, at) => mayBeEqual(key, path[at])),
    );
  }
}

/** Returns whether JSON can hold a literal's value. @param {Syntax} literal */
function isConstant({ value, regex, bigint }) {
  return !regex && !bigint && value !== Infinity;
}

/** Returns whether a node has the very value that its expression leads to.
 * @param {Syntax} node */
function isUnconverted({ type }) {
  return type === "Identifier" || type === "MemberExpression";
}

/** @param {Key} key */
function isPathKey(key) {
  return typeof key !== "object" || Boolean(key?.path ?? key?.length);
}

module.exports.Flows = Flows;

// Resolves each name to its variable, and decides where the mirror keeps that variable.
//
// Most variables are in the frame of their function. One that a closure captures within a loop
// exists once per iteration, so it is in an object of that iteration, to which frames bind it.
"use strict";

const { changedBy, children, isFunction, isLoop, nameOf, setOf, targets } = require("./syntax.cjs");

/** @import { Syntax } from "../types.d.ts" */
/**
 * @typedef {object} Variable
 * @property {string} name
 * @property {string} key the name in the recording, which may have a suffix
 * @property {string} kind a keyword, "parameter", or "hidden" if it is not recorded
 * @property {Scope} scope
 * @property {boolean} isUsed
 * @property {boolean} isCaptured
 */

const BLOCKS = setOf(`BlockStatement SwitchStatement CatchClause ClassExpression ClassBody
  StaticBlock`);

class Scope {
  /** The enclosing function or module. @type {Scope} */
  owner = this;
  /** @type {Map<string, Variable>} */
  variables = new Map();
  /** The per-iteration variables that a loop holds, or that a function captures.
   * @type {Set<Variable>} */
  iterated = new Set();

  /** @param {Syntax} node @param {Scope} [parent] */
  constructor(node, parent) {
    this.node = node;
    this.parent = parent;
    if (parent && !isFunction(node)) this.owner = parent.owner;
    /** The innermost loop in that function. @type {Scope | undefined} */
    this.loop = isLoop(node) ? this : undefined;
    if (this.owner !== this) this.loop ??= parent?.loop;
  }

  /** @param {string} name @returns {Variable | undefined} */
  find(name) {
    return this.variables.get(name) ?? this.parent?.find(name);
  }

  /** @param {string} name @param {string} kind */
  declare(name, kind) {
    const known = this.variables.get(name);
    if (!known || known.kind === "hidden") {
      const variable = { name, key: name, kind, scope: this, isUsed: false, isCaptured: false };
      this.variables.set(name, variable);
    } else if (isFunction(this.node) && [kind, known.kind].includes("function")) {
      // The function's body becomes a `try` block, where that would be a syntax error.
      throw new Error(`the function ${name} has the same name as another declaration`);
    }
  }
}

class Scopes {
  /** @type {Map<Syntax, Scope>} */
  #scopes = new Map();
  /** The scope in which each name appears. @type {Map<Syntax, Scope>} */
  #uses = new Map();
  /** @type {Syntax[]} */
  #assigned = [];
  /** The base class of each class, by its body. @type {Map<Syntax, Syntax>} */
  #bases = new Map();

  /** @param {Syntax} program */
  constructor(program) {
    const top = this.#open(program);
    if (program.sourceType === "script") top.declare("exports", "parameter");
    for (const statement of program.body) this.#visit(statement, top);

    // Outside strict mode, an assignment creates a global variable.
    for (const node of this.#assigned) {
      if (node.name && !this.#uses.get(node)?.find(node.name)) top.declare(node.name, "var");
    }
    for (const [node, scope] of this.#uses) this.#noteUse(node, scope);
    this.#addSuffixes();
  }

  /** @param {Syntax} node a function, a loop or the program */
  of(node) {
    return /** @type {Scope} */ (this.#scopes.get(node));
  }

  /** Returns the recorded variable or private field that a name refers to. @param {Syntax} node */
  variable(node) {
    const variable = this.#uses.get(node)?.find(nameOf(node) ?? "this");
    return variable?.kind === "hidden" ? undefined : variable;
  }

  /** @param {Syntax} name */
  isDeclared(name) {
    return Boolean(this.#uses.get(name)?.find(name.name));
  }

  /** Returns the name of the class that `super` refers to. @param {Syntax} node */
  baseName(node) {
    let scope = this.#uses.get(node);
    while (scope && scope.node.type !== "ClassBody") scope = scope.parent;
    const base = scope && this.#bases.get(scope.node);
    return base && nameOf(base);
  }

  /** @param {Syntax} node @param {Scope} [parent] */
  #open(node, parent) {
    const scope = new Scope(node, parent);
    this.#scopes.set(node, scope);
    return scope;
  }

  /** @param {Syntax} node @param {Scope} outer */
  #visit(node, outer) {
    if (node.type === "Identifier" || node.type === "ThisExpression" || node.type === "Super") {
      this.#uses.set(node, outer);
      return;
    }
    if (node.type === "WithStatement") throw new Error("it has a `with` statement");
    if (node.superClass) this.#bases.set(node.body, node.superClass);

    const isScope = isFunction(node) || isLoop(node) || BLOCKS.has(node.type);
    const isBody = isFunction(outer.node) && outer.node.body === node && !outer.node.expression;
    const scope = isScope && !isBody ? this.#open(node, outer) : outer;
    declareNames(node, scope, outer);

    this.#assigned.push(...(isLoop(node) ? targets(node.left) : changedBy(node)));
    if (node.property?.type === "PrivateIdentifier") this.#uses.set(node.property, scope);
    for (const child of children(node)) {
      const isOutside = child === node.id || child === node.discriminant;
      this.#visit(child, isOutside ? outer : scope);
    }
  }

  /** @param {Syntax} node @param {Scope} scope */
  #noteUse(node, scope) {
    const variable = this.variable(node);
    if (!variable || variable.kind === "field") return;

    variable.isUsed = true;
    if (variable.scope.owner === scope.owner) return;

    variable.isCaptured = true;
    if (variable.scope.loop) {
      variable.scope.loop.iterated.add(variable);
      scope.owner.iterated.add(variable);
    }
  }

  /** Variables of separate blocks share a key, unless a closure lets one outlive its block. */
  #addSuffixes() {
    /** @type {Map<string, Variable[]>} */
    const byName = new Map();
    for (const scope of this.#scopes.values()) {
      if (scope.owner === scope) continue;

      for (const [name, variable] of scope.variables) {
        const earlier = byName.get(name) ?? [];
        const overlaps = earlier.some(
          (other) => other.scope.owner === scope.owner && (other.isCaptured || variable.isCaptured),
        );
        if (overlaps || scope.parent?.find(name)) {
          variable.key = `${name}#${earlier.filter(({ key }) => key !== name).length + 2}`;
        }
        byName.set(name, [...earlier, variable]);
      }
    }
  }
}

/** @param {Syntax} node @param {Scope} scope its own scope, if it has one @param {Scope} outer */
function declareNames(node, scope, outer) {
  switch (node.type) {
    case "VariableDeclaration": {
      const home = node.kind === "var" ? scope.owner : scope;
      for (const { name } of targets(node)) home.declare(name, node.kind);
      break;
    }
    case "ImportDeclaration":
      for (const { local } of node.specifiers) scope.declare(local.name, "import");
      break;
    case "FunctionDeclaration":
    case "ClassDeclaration":
      if (node.id) outer.declare(node.id.name, isFunction(node) ? "function" : "class");
      break;
    case "FunctionExpression":
    case "ClassExpression":
      if (node.id) scope.declare(node.id.name, "hidden");
      break;
    case "CatchClause":
      for (const { name } of targets(node.param)) scope.declare(name, "let");
      break;
    case "ClassBody":
      scope.declare("this", "hidden");
      for (const { type, key } of node.body) {
        if (key?.type !== "PrivateIdentifier") continue;
        scope.declare(`#${key.name}`, type === "PropertyDefinition" ? "field" : "hidden");
      }
  }
  if (!isFunction(node)) return;

  // The initializer of a field has no frame, so an arrow function there keeps `this` itself.
  const isMethod = outer.node.type === "ClassBody";
  if (node.type !== "ArrowFunctionExpression" || isMethod) scope.declare("this", "parameter");
  for (const { name } of node.params.flatMap(targets)) scope.declare(name, "parameter");
}

module.exports.Scope = Scope;
module.exports.Scopes = Scopes;

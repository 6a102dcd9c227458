// Elements, icons and short texts.

/** @typedef {string | Node | Record<string, string | number>} Part */

/** Finds an element of `index.html`. @param {string} selector @returns {any} */
export const $ = (selector) => document.querySelector(selector);

/** Sets attributes. @param {Element} element @param {Record<string, string | number>} attributes */
export function set(element, attributes) {
  for (const name in attributes) element.setAttribute(name, String(attributes[name]));
}

/** @param {string} namespace */
const maker =
  (namespace) =>
  /** @param {string} name @param {...Part} parts @returns {any} */
  (name, ...parts) => {
    const [tag, ...classes] = name.split('.');
    const element = document.createElementNS(namespace, tag);
    if (classes.length) element.setAttribute('class', classes.join(' '));
    for (const part of parts) {
      if (typeof part === 'string' || part instanceof Node) element.append(part);
      else set(element, part);
    }
    return element;
  };

/** `html('p.soft', { title }, 'text', child)`. Text stays text, never markup: it comes from nodes
 * and clients. */
export const html = maker('http://www.w3.org/1999/xhtml');
export const svg = maker('http://www.w3.org/2000/svg');

/** A symbol of `index.html`. @param {string} name */
export const icon = (name) =>
  svg(`svg.icon.${name}`, { 'aria-hidden': 'true' }, svg('use', { href: `#${name}` }));

/** A button that goes to a moment. @param {number} moment @param {string} text */
export const jump = (moment, text) => html('button.plain', { 'data-go': moment }, text);

/** µs as people read them. @param {number} us */
export const seconds = (us) => `${(Math.floor(us / 1e3) / 1e3).toFixed(3)} s`;

/** @param {string} text @param {number} most letters */
export const cut = (text, most) => (text.length > most ? `${text.slice(0, most - 1)}…` : text);

/** Shortens a name in its middle: those of a series differ in their ends.
 * @param {string} name @param {number} most letters */
export function cutName(name, most) {
  const own = name.length > most ? name.replace(/^squall-/, '') : name;
  return own.length > most
    ? `${own.slice(0, Math.ceil(most / 2) - 1)}…${own.slice(-Math.floor(most / 2))}`
    : own;
}

/** Begins a sentence. A word with a digit is a name, and keeps its letters. @param {string} text */
export const capital = (text) =>
  /^\S*\d/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** @type {Map<Element, { width: number, height: number }>} */
const sizes = new Map();
const resized = new ResizeObserver((changes) => {
  for (const { target } of changes) sizes.delete(target);
});

/** The size of an element, measured once until it changes: to ask the browser means to lay out
 * the page.
 * @param {HTMLElement | SVGElement} element */
export function sizeOf(element) {
  let size = sizes.get(element);
  if (!size) {
    size = { width: element.clientWidth, height: element.clientHeight };
    sizes.set(element, size);
    resized.observe(element);
  }
  return size;
}

/** @type {WeakMap<object, unknown[]>} */
const drawn = new WeakMap();

/** Whether something that an element is drawn from has changed since the last call.
 * @param {object} element @param {...unknown} values */
export function changed(element, ...values) {
  const before = drawn.get(element);
  drawn.set(element, values);
  return !before || values.some((value, i) => value !== before[i]);
}

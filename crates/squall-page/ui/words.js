// Short texts for messages and requests, and the look of each kind of message.

import { cut, cutName } from './dom.js';

/** Kinds of messages. Each has a colour and a shape. */
export const KINDS = ['request', 'append', 'vote', 'heartbeat'];
/** Marks an answer in a look. */
export const REPLY = 8;
/** Marks a message from or to a client. */
export const CLIENTS = 16;

/** What a message looks like: the place of its kind in `KINDS`, and whether it is an answer.
 * @param {string} name */
export function lookOf(name) {
  const isReply = /(_ok|[-_]reply|[-_]response|[-_]ack)$|^error$/i.test(name);
  const kind = /vote|prepare|promise|elect/i.test(name)
    ? 2
    : /^(heart)?beat|^ping|^pong|^alive/i.test(name)
      ? 3
      : /append|gossip|broadcast|merge|replicat|accept|commit|snapshot|sync|share/i.test(name)
        ? 1
        : 0;
  return kind | (isReply ? REPLY : 0);
}

/** A value in few letters. @param {unknown} value @returns {string} */
export function short(value) {
  if (typeof value === 'string') return value || '""';
  if (Array.isArray(value)) return value.length ? value.map(short).join(' ') : 'nothing';
  if (value === null || value === undefined) return '?';
  const text = JSON.stringify(value);
  return text === '{}' ? 'nothing' : text;
}

/** Returns a text as one argument of a command. @param {string} text */
export const quoted = (text) =>
  /^(at|to|on|in|from|=)?$|^"|[\s\p{Cc}]/iu.test(text) ? JSON.stringify(text) : text;

/** What stands beside a message on its way. Its body is JSON text, or a description in words.
 * @param {string} name @param {string | undefined} body */
export function brief(name, body) {
  if (!body) return name;
  if (!body.startsWith('{')) {
    const [first, ...facts] = body.split(', ');
    if (lookOf(name) & REPLY) return facts.at(-1) ?? first;
    const fact = facts.find(
      (part) => !part.includes('@') && (lookOf(name) === 2 || !part.startsWith('term')),
    );
    return cut([first, fact?.replace(/ after \d+$/, '')].filter(Boolean).join(' · '), 32);
  }
  try {
    const { type, msg_id, in_reply_to, ...rest } = JSON.parse(body);
    return cut(`${name === 'error' ? '' : name.replace(/_ok$/, '')} ${fieldsOf(rest)}`.trim(), 32);
  } catch {
    return name;
  }
}

/** @param {Record<string, unknown>} fields */
function fieldsOf({ key, value, from, to, text, code, create_if_not_exists, ...rest }) {
  if (text !== undefined) return short(text);
  const before = from === undefined ? '' : short(from);
  const change = to === undefined ? '' : `${before} → ${short(to)}`;
  const parts = [
    key === undefined ? '' : short(key),
    value === undefined ? '' : `= ${short(value)}`,
    change,
  ];
  return [...parts, ...Object.values(rest).map(short)].filter(Boolean).join(' ');
}

/** A key of a store: numbers are named, as in sentences. @param {unknown} key
 * @param {number} most letters */
const keyText = (key, most) => (typeof key === 'number' ? `key ${key}` : cutName(short(key), most));

/** The name of a client, as in reports. Requests by hand have negative numbers.
 * @param {number} process */
export const clientOf = (process) => (process < 0 ? 'you' : `client ${process}`);

/** A request where there is little room: beside its node, or in its lane.
 * @param {import('./run.js').Operation} op */
export function askedText(op) {
  // The value matters more than the whole key, and than the client.
  const [client, text] = [clientOf(op.process), requestText(op, 7)];
  const texts = [`${client}: ${requestText(op)}`, `${client}: ${text}`];
  const fallback = cut(op.hasKey ? text : texts[1], 26);
  return texts.find((candidate) => candidate.length <= 26) ?? fallback;
}

/** Requests that are objects, as somebody would say them.
 * @type {Record<string, (value: any) => string>} */
const SAID = {
  enqueue: ({ job }) => `enqueue job ${job}`,
  dequeue: ({ job }) => (job === undefined ? 'request a job' : `got job ${job}`),
  complete: ({ job }) => `job ${job} is done`,
  fail: ({ job }) => `job ${job} failed`,
  heartbeat: ({ job }) => `heartbeat for job ${job}`,
  say: ({ text, room }) => `say ${short(text)} in ${room}`,
  history: ({ room, messages }) =>
    messages ? `${messages.length} new in ${room}` : `read ${room}`,
  post: ({ letter, to }) => `letter ${letter} to ${to}`,
  leader: ({ leader, term }) => (leader ? `${leader} leads in term ${term}` : 'no leader'),
  alive: ({ user }) => `${user} is online`,
};

/** What a client asked, and what it was told: `read x = 7`.
 * @param {import('./run.js').Operation} op @param {number} keyMost letters of its key */
export function requestText({ f, value, result, hasKey }, keyMost = Infinity) {
  const isOpen = result === 'open';
  if (hasKey && Array.isArray(value)) {
    const [key, found] = value;
    if (f === 'delete' || (['read', 'peek'].includes(f) && result !== 'ok'))
      return `${f} ${keyText(key, keyMost)}`;
    if (f === 'cas' && Array.isArray(found))
      return `cas ${keyText(key, keyMost)} ${found.map(short).join(' → ')}`;
    return `${f} ${keyText(key, keyMost)} = ${found === null ? 'nothing' : short(found)}`;
  }
  if (value === null || value === undefined || (f === 'read' && isOpen)) return f;
  // A transaction says itself what it does.
  if (Array.isArray(value) && Array.isArray(value[0])) return cut(value.map(short).join(', '), 30);
  if (f === 'read' && Array.isArray(value) && value.length > 4)
    return `read ${value.length} values`;
  if (typeof value === 'object' && !Array.isArray(value))
    return cut(Object.hasOwn(SAID, f) ? SAID[f](value) : `${f} ${fieldsOf(bare(value))}`, 30);
  return cut(`${f} ${short(value)}`, 30);
}

/** What a fault does, as somebody would say it. @param {import('./run.js').Fault} fault */
export function faultText({ what, whom }) {
  if (!what.startsWith('partition')) return `${what} ${whom}`;
  const link = whom
    .replace(/^between (\S+) and/, 'cut $1')
    .replace(/^(\S+) cannot hear (\S+)$/, 'cut $2>$1');
  if (link !== whom) return link;
  const groups = whom.split(' | ');
  const alone = groups.length === 2 && groups.find((group) => !group.includes(' '));
  return alone && whom.split(' ').length > 3 ? `isolate ${alone}` : whom;
}

/** An answer without what only programs read. @param {any} answer */
const bare = ({ type, msg_id, in_reply_to, ...rest }) => rest;

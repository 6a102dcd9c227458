// The chat in a browser. It remembers the last message of each room, and goes on there at whichever
// server answers.

import { Late, converse } from './late.js';
import { List } from './list.js';
import { findProof, keepProof, proofOf } from './names.js';

/** @typedef {{ sequence: number, user: string, content: string, timestamp: number,
 *   clientMsgId?: string }} Message */

/** Before the next server is tried, ms: drawn up to this, which doubles. */
const REST_MS = 200;
const REST_MAX_MS = 5_000;
/** A server that does not answer for so long is given up, ms: first when it is called, and then
 * each time when it is asked whether it reaches the others. */
const PATIENCE_MS = 2_000;
const ANSWER_MS = 2_500;
/** Before it is asked again, ms. */
const BEAT_MS = 1_500;
/** Whoever types nothing for so long has stopped, ms. Servers forget it a little later. */
const TYPING_MS = 2_000;
const TYPING_AGAIN_MS = 5_000;
/** Messages that a server shows at once of those that are older. */
const OLDER = 100;
/** Before a message is said again that could not be kept, ms. */
const AGAIN_MS = 500;
/** The close code for an expired token. */
const EXPIRED = 1008;
const FIRST_ROOM = 'lobby';
/** Where two guests show what numbers are for. */
const GUESTS = 'two-guests';
/** How the names of those begin who have chosen none. */
const GUEST = 'user_';

/** Private messages to others that a page shows again after it was loaded anew. */
const SENT_MAX = 100;

const late = new Late();

const $ = (/** @type {string} */ selector) => /** @type {any} */ (document.querySelector(selector));

/** @param {string} name @param {...(string | Node)} parts @returns {any} */
function element(name, ...parts) {
  const made = document.createElement(name);
  made.append(...parts);
  return made;
}

/** What a room has here: messages by their number, so that none can be there twice. */
class Room {
  /** @type {Map<number, Message>} */ messages = new Map();
  /** @type {string[]} */ people = [];
  /** How many there are; a crowd is not named. */
  count = 0;
  /** @type {Set<string>} */ typing = new Set();
  last = 0;
  /** Whether its messages have come once: from then on, none may be missed. */
  isKnown = false;
  /** Whether older ones are on their way, or there are none. */
  hasAsked = false;
  /** Older messages that have come so far. @type {Message[]} */ older = [];
  unread = 0;
  /** Messages that are gone: the first of them, and the oldest that is there.
   * @type {{ from: number, oldest: number }[]} */
  gaps = [];
}

/** The room in the address of the page. */
function asked() {
  try {
    const name = decodeURIComponent(location.hash.slice(1));
    return new RegExp(`^${$('#enter').room.pattern}$`, 'v').test(name) ? name : FIRST_ROOM;
  } catch {
    return FIRST_ROOM;
  }
}

const list = new List($('#messages'), (isBelow = false) => {
  if (isBelow) $('#newest').hidden = false;
  askOlder();
});
/** @type {Map<string, Room>} */ const rooms = new Map();
let room = asked();
/** Messages without an acknowledgement, the oldest first. Their ids make it safe to repeat them.
 * @type {Map<string, { room: string, content: string, timestamp: number, line: HTMLElement,
 *   isKept?: boolean }>} */
const waiting = new Map();
let servers = [location.host];
let at = 0;
let failures = 0;
/** @type {WebSocket | null} */ let socket = null;
/** What the server must do in time. @type {number | undefined} */ let patience;
/** The message that waits for its acknowledgement. */
let sending = '';
/** Whether the server knows the name of this client. What it says again in another one would be
 * there twice, so it says nothing before. */
let isNamed = false;
/** The name that this tab had as a guest, and its proof. @type {[string, string]} */
const before = JSON.parse(sessionStorage.getItem('guest') ?? '["",""]');
/** The name of this client: that of a guest, until somebody chooses one. */
let own = sessionStorage.getItem('user') ?? before[0];
/** What the server calls somebody who has chosen none. */
let guest = '';
/** The same, once it belongs to this client. */
let user = own;
/** The last private message of each name. @type {Map<string, number>} */
const lastPrivate = new Map();
/** @type {Map<string, number>} */
const privateTimestamps = new Map();
/** Private messages, to be seen in every room.
 * @type {{ line: HTMLElement, timestamp: number }[]} */
const whispers = [];
/** Who alone hears what is said; '': everybody in the room. */
let receiver = '';
/** The name that was asked for last, and those for which other servers had a proof. */
let wanted = '';
/** @type {Set<string>} */ const proved = new Set();
/** The token of a protected chat, as a query. It stays in the URL, so that a reload works. */
const signedIn = new URLSearchParams(location.search).has('access_token') ? location.search : '';
const scheme = location.protocol === 'https:' ? 'wss' : 'ws';
const address = () => `${scheme}://${servers[at % servers.length]}/ws${signedIn}`;
function hello(name = user) {
  wanted = name;
  // All that were said to it alone are shown again when the page is new.
  const token = proofOf(name, !name.startsWith(GUEST) && !signedIn);
  const last_timestamp = privateTimestamps.get(name);
  send({ type: 'hello', user: name, token, last_seq: lastPrivate.get(name) ?? 0, last_timestamp });
}

/** @param {object} frame */
const send = (frame) => {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(frame));
};

/** What somebody has asked for and did not get; it stands until they ask for something else. */
const complain = (/** @type {string} */ text) => {
  $('#problem').textContent = text;
};

/** @param {string} text */
function tell(text, isLost = false) {
  $('#state').textContent = text;
  $('#state').className = isLost ? 'lost' : '';
}

function connect() {
  const server = servers[at % servers.length];
  const current = new WebSocket(address());
  socket = current;
  isNamed = false;
  patience = setTimeout(lose, PATIENCE_MS, `${server} is not responding`);
  current.onmessage = ({ data }) => hear(JSON.parse(data));
  current.onopen = () => {
    tell(`connected to ${server}`);
    if (user && !signedIn) hello();
    for (const [name, known] of rooms) enter(name, known);
    sending = '';
    beat();
  };
  current.onclose = ({ code }) => {
    if (code === EXPIRED) complain('Your session has expired. Sign in again.');
    lose(`lost the connection to ${server}`);
  };
}

/** Asks the server whether it is there, and reaches the others. */
function beat() {
  clearTimeout(patience);
  send({ type: 'ping' });
  const server = servers[at % servers.length];
  patience = setTimeout(lose, ANSWER_MS, `${server} is not responding`);
}

/** Goes on at another server. The last one may hang, so nobody waits until it says goodbye.
 * @param {string} why */
function lose(why) {
  if (!socket) return;
  clearTimeout(patience);
  socket.onopen = socket.onmessage = socket.onclose = null;
  socket.close();
  socket = null;
  at += 1;
  tell(`${why}, trying ${servers[at % servers.length]} …`, true);
  failures += 1;
  const most = Math.min(REST_MAX_MS, REST_MS * 2 ** Math.floor(failures / servers.length));
  setTimeout(connect, Math.random() * most);
}

/** The name belongs to somebody else, or to this browser at another server. */
async function prove() {
  const name = wanted;
  if (!proved.has(name) && (await findProof(name, servers))) {
    proved.add(name);
    return hello(name);
  }
  // This client needs some name of its own.
  if (user === name || !user) hello((own = user = guest));
  $('#who').user.value = user === guest ? '' : user;
  complain(`${name} is taken, possibly by you in another browser. You are ${user}.`);
}

/** @param {string} name @param {Room} known */
function enter(name, known) {
  known.hasAsked = false;
  known.older = [];
  // The last message comes once more: if it is another one, so is the whole history.
  const last = Math.max(0, known.last - 1);
  const last_timestamp = known.messages.get(last)?.timestamp;
  if (known.isKnown) send({ type: 'resume', room: name, last_seq: last, last_timestamp });
  else send({ type: 'join', room: name });
}

/** The servers have another history than this page: their data were deleted.
 * @param {string} name @param {Room} known */
function begin(name, known) {
  const { people, count, typing } = known;
  rooms.set(name, Object.assign(new Room(), { people, count, typing }));
  send({ type: 'history', room: name });
  complain(`The history of #${name} was reset on the servers.`);
  if (name === room) draw();
}

/** Says the oldest message that is not acknowledged. One after the other, they keep their order
 * even if some have to be said again. */
function sayNext() {
  const next = [...waiting].find(([, { isKept }]) => !isKept);
  if (!isNamed || !next || next[0] === sending) return;
  sending = next[0];
  // The user may have left the message's room, which would block all later messages.
  if (!next[1].room.startsWith('@') && !rooms.has(next[1].room)) {
    join(next[1].room);
    showRooms();
  }
  publish(...next);
}

/** @param {string} id @param {{ room: string, content: string }} message */
const publish = (id, { room, content }) =>
  room.startsWith('@')
    ? send({ type: 'private', to: room.slice(1), content, clientMsgId: id })
    : send({ type: 'message', data: { room, content, clientMsgId: id } });

const HEARD = /** @type {Record<string, (data: any) => void>} */ ({
  connected(data) {
    if (data.servers?.length) {
      const current = servers[at % servers.length];
      servers = [current, ...data.servers.filter((/** @type {string} */ it) => it !== current)];
      at = 0;
    }
    if (!data.token) {
      guest = data.user;
      // A guest keeps its name at other servers: else what it says again would be there twice.
      if (!user || signedIn) hello((own = guest));
      return;
    }
    // Whoever comes back at another server has not asked for this name now.
    if (data.user !== guest && data.user !== user) complain('');
    own = user = data.user;
    isNamed = true;
    sayNext();
    keepProof(user, data.token, !user.startsWith(GUEST));
    lastPrivate.set(user, data.last_seq);
    showPeople();
    if (user.startsWith(GUEST)) {
      // What it said last may have to be said again after the page was loaded anew.
      return sessionStorage.setItem('guest', JSON.stringify([user, data.token]));
    }
    sessionStorage.setItem('user', user);
    $('#who').user.value = user;
  },
  heartbeat() {
    failures = 0;
    clearTimeout(patience);
    patience = setTimeout(beat, BEAT_MS);
  },
  history(data) {
    const known = rooms.get(data.room);
    if (known?.hasAsked) return takeOlder(data.room, known, data.messages);
    if (known) known.isKnown = true;
    for (const message of data.messages) take(data.room, message);
  },
  resumed({ room: name, to }) {
    const known = rooms.get(name);
    if (known && to < known.last) begin(name, known);
  },
  message(data) {
    // Sequence 0 is the server's prompt for a name, which a slow browser can still receive.
    if (data.sequence !== 0) take(data.room, data);
  },
  deleted({ room: name, sequence }) {
    const message = rooms.get(name)?.messages.get(sequence);
    if (!message?.content) return;
    message.content = '';
    if (name === room) redraw();
  },
  private({ from, content, timestamp, sequence }) {
    lastPrivate.set(user, sequence);
    privateTimestamps.set(user, timestamp);
    const made = line({ user: from, content, timestamp, sequence }, 'privately to you');
    made.className = 'private';
    whisper(made, timestamp);
  },
  presence({ room: name, users, count }) {
    const known = rooms.get(name);
    if (!known) return;
    // Who does not ask is told some of the names.
    const isPart = count > users.length;
    if (isPart && !known.count) send({ type: 'presence', room: name });
    if (!isPart || users.length >= known.people.length) {
      known.people = users.map((/** @type {any} */ it) => it.user);
    }
    known.count = count;
    if (name === room) showPeople();
  },
  typing({ room: name, user: who, isTyping }) {
    const typing = rooms.get(name)?.typing;
    if (isTyping) typing?.add(who);
    else typing?.delete(who);
    if (name === room) showTyping();
  },
  ack({ clientMsgId, room: name, sequence }) {
    const sent = waiting.get(clientMsgId);
    if (!sent) return;
    // The message itself comes with the others, in its place; a private one only to its receiver.
    sent.isKept = true;
    sayNext();
    const isPrivate = name.startsWith('@');
    if (!isPrivate && !rooms.get(name)?.messages.has(sequence)) return;
    forget(clientMsgId);
    if (!isPrivate) return list.remove(sent.line);
    sent.line.className = 'private mine';
    sent.line.lastChild?.replaceWith(element('small', `privately to ${name.slice(1)}`));
    const { content, timestamp } = sent;
    const all = [...sentAlone(), { from: user, to: name.slice(1), content, timestamp }];
    sessionStorage.setItem('sent', JSON.stringify(all.slice(-SENT_MAX)));
  },
  lagged: miss,
  error(data) {
    const { message, code, clientMsgId } = data;
    const sent = waiting.get(clientMsgId);
    if (!sent) {
      // The server does not reach the others: it could not even let this client in.
      const server = servers[at % servers.length];
      if (code === 'unavailable') return lose(`${server} cannot reach the other servers`);
      if (code === 'auth') return void prove();
      if (code === 'history_truncated') return miss(data);
      if (code === 'history_replaced') return replace(data);
      return complain(message);
    }
    sent.line.className = 'failed';
    const isOver = !['unknown', 'unavailable', 'not_joined'].includes(code);
    const state = isOver ? message : 'retrying …';
    sent.line.lastChild?.replaceWith(element('small', noteFor(sent.room, state)));
    if (isOver) forget(clientMsgId);
    setTimeout(
      () => {
        sending = '';
        sayNext();
      },
      isOver ? 0 : AGAIN_MS,
    );
  },
});

/** @param {{ type: string, data: any }} frame */
const hear = ({ type, data }) => HEARD[type]?.(data);

/** @param {Message} message @param {string} note */
function line({ user: from, content, timestamp }, note = '') {
  const time = new Date(timestamp).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' });
  const text = content || element('i', 'This message was deleted.');
  return element('li', element('time', time), element('b', from), text, element('small', note));
}

/** Shows a private message in its place among the others.
 * @param {HTMLElement} made @param {number} timestamp */
function whisper(made, timestamp) {
  whispers.push({ line: made, timestamp });
  whispers.sort((a, b) => a.timestamp - b.timestamp);
  const known = rooms.get(room);
  const newest = known?.messages.get(known.last)?.timestamp ?? 0;
  if (timestamp < newest || whispers.at(-1)?.line !== made) redraw();
  else list.add(made);
}

/** What this tab has said to others alone.
 * @returns {{ from?: string, to: string, content: string, timestamp: number }[]} */
const sentAlone = () => JSON.parse(sessionStorage.getItem('sent') ?? '[]');

/** Some messages are gone before this page has got them.
 * @param {{ room: string, from: number, oldest: number }} gap */
function miss({ room: name, from, oldest }) {
  const known = rooms.get(name);
  // The last message that is here was asked for again.
  const first = Math.max(from, (known?.last ?? 0) + 1);
  if (first < oldest) known?.gaps.push({ from: first, oldest });
  if (name === room) draw();
}

/** A restore has lost the latest messages of a room. @param {{ room: string }} data */
function replace({ room: name }) {
  const known = rooms.get(name);
  if (known) begin(name, known);
}

/** A message has come, perhaps again. @param {string} name @param {Message} message */
function take(name, message) {
  const known = rooms.get(name);
  const before = known?.messages.get(message.sequence);
  const isOther = before && before.timestamp !== message.timestamp;
  if (known && isOther) return begin(name, known);
  if (!known || before) return;
  known.messages.set(message.sequence, message);
  const isLate = message.sequence < known.last;
  known.last = Math.max(known.last, message.sequence);
  if (name !== room) {
    settle(message);
    known.unread += 1;
    return showRooms();
  }
  if (isLate) return redraw();
  const place = () => {
    settle(message);
    list.add(numbered(message));
  };
  return late.take(place, message.user === own);
}

/** Asks for older messages if the first one can be seen. */
function askOlder() {
  const known = rooms.get(room);
  const first = Math.min(...(known?.messages.keys() ?? []));
  const isSeen = $('#messages').scrollTop < 40;
  if (!known?.isKnown || known.hasAsked || !isSeen || first === Infinity || first === 1) return;
  known.hasAsked = true;
  send({ type: 'history', room, since: Math.max(0, first - OLDER - 1) });
}

/** Shows older messages above the others, which stay where they are.
 * @param {string} name @param {Room} known @param {Message[]} messages */
function takeOlder(name, known, messages) {
  known.older.push(...messages.filter(({ sequence }) => !known.messages.has(sequence)));
  const first = Math.min(...known.messages.keys());
  const last = messages.at(-1)?.sequence ?? first;
  // Long messages come in several parts.
  if (last + 1 < first) return send({ type: 'history', room: name, since: last });
  const older = known.older.splice(0);
  for (const message of older) known.messages.set(message.sequence, message);
  // If there are none, nobody asks again.
  known.hasAsked = !older.length;
  if (name !== room) return;
  list.prepend(older.map(numbered));
}

/** What this client has said is there: it waits no longer. @param {Message} message */
function settle({ clientMsgId = '' }) {
  const sent = waiting.get(clientMsgId);
  if (!sent) return;
  list.remove(sent.line);
  forget(clientMsgId);
  sayNext();
}

/** A message waits no longer. @param {string} id */
function forget(id) {
  waiting.delete(id);
  keepWaiting();
}

/** Keeps what is not acknowledged for this tab, if its page is loaded anew. */
function keepWaiting() {
  const all = [...waiting].map(([id, sent]) => [id, sent.room, sent.content, sent.timestamp]);
  sessionStorage.setItem('waiting', JSON.stringify(all));
}

/** The note beside a message that is not delivered. @param {string} place @param {string} state */
const noteFor = (place, state) =>
  place.startsWith('@') ? `privately to ${place.slice(1)}, ${state}` : state;

/** Adds a message to those without an acknowledgement, and returns its line.
 * @param {string} id @param {string} place @param {string} content @param {number} timestamp */
function addWaiting(id, place, content, timestamp = Date.now()) {
  const isPrivate = place.startsWith('@');
  const made = line({ user: own, content, timestamp, sequence: 0 }, noteFor(place, 'sending …'));
  made.className = isPrivate ? 'own private' : 'own';
  if (isPrivate) whispers.push({ line: made, timestamp });
  waiting.set(id, { room: place, content, timestamp, line: made });
  return made;
}

/** @param {Message} message */
function numbered(message) {
  const made = line(message);
  made.dataset.sequence = message.sequence;
  if (message.user === own) made.className = 'mine';
  return made;
}

function showRooms() {
  const item = (/** @type {[string, Room]} */ [name, { unread }]) => {
    const button = element('button', unread ? `#${name} (${unread})` : `#${name}`);
    button.className = 'plain';
    if (name === room) button.setAttribute('aria-current', 'true');
    button.title = name;
    button.onclick = () => open(name);
    if (rooms.size === 1) return element('li', button);
    const end = element('button', '×');
    end.className = 'plain leave';
    end.title = `Leave ${name}`;
    end.onclick = () => leave(name);
    return element('li', button, end);
  };
  $('#rooms').replaceChildren(...[...rooms].map(item));
}

/** @param {string} name */
function leave(name) {
  send({ type: 'leave', room: name });
  rooms.delete(name);
  if (name === room) open([...rooms.keys()][0] ?? FIRST_ROOM);
  else showRooms();
}

function showPeople() {
  const item = (/** @type {string} */ name) => {
    if (name === own) return element('li', name, ' (you)');
    const button = element('button', name);
    button.className = 'plain';
    button.title = `Send ${name} a private message`;
    button.onclick = () => speakTo(name);
    return element('li', button);
  };
  const { people, count } = rooms.get(room) ?? new Room();
  const others = count > people.length ? [element('li', `and ${count - people.length} more`)] : [];
  $('#people').replaceChildren(...people.map(item), ...others);
}

function showTyping() {
  const names = [...(rooms.get(room)?.typing ?? [])].filter((name) => name !== own);
  const text = names.length < 3 ? names.join(' and ') : `${names.length} people`;
  $('#typing').textContent = text && `${text} ${names.length === 1 ? 'is' : 'are'} typing …`;
}

/** Whoever is named here hears alone what is said next, until somebody else is chosen.
 * @param {string} name */
function speakTo(name) {
  receiver = name;
  $('#to').hidden = !name;
  $('#to span').textContent = `privately to ${name}`;
  $('#say').content.focus();
}

/** Names may have spaces, so nobody can tell where one ends that is typed before a message: the
 * page shows whom it has understood, and sends nothing yet. @param {string} typed */
function chooseReceiver(typed) {
  const names = [...rooms.values()].flatMap(({ people }) => people);
  const fitting = names.filter((name) => `${typed} `.startsWith(`${name} `));
  const name = fitting.sort((a, b) => b.length - a.length)[0] ?? typed;
  $('#say').content.value = typed.slice(name.length).trim();
  speakTo(name);
}

/** What ends that this client is typing, and when it has said so last.
 * @type {number | undefined} */
let typing;
let typingTold = 0;
/** @param {boolean} isTyping */
function type(isTyping) {
  const isOld = isTyping && Date.now() - typingTold > TYPING_AGAIN_MS;
  if (isOld || isTyping !== (typing !== undefined)) {
    send({ type: 'typing', room, isTyping });
    typingTold = Date.now();
  }
  clearTimeout(typing);
  typing = isTyping ? setTimeout(() => type(false), TYPING_MS) : undefined;
}

let isStale = false;
/** Shows all anew, once whatever came with this message is known. */
function redraw() {
  if (isStale) return;
  isStale = true;
  setTimeout(() => {
    isStale = false;
    draw();
  });
}

/** Shows all messages of the room anew, with private ones and gaps in their places. */
function draw() {
  const { messages, gaps } = rooms.get(room) ?? new Room();
  late.clear();
  const lines = [];
  const secrets = [...whispers];
  const gone = [...gaps];
  for (const message of [...messages.values()].sort((a, b) => a.sequence - b.sequence)) {
    // What was on its way to the page is here now.
    settle(message);
    while (secrets[0]?.timestamp < message.timestamp) lines.push(secrets.shift()?.line);
    while (gone[0]?.oldest <= message.sequence) lines.push(gap(gone.shift()));
    lines.push(numbered(message));
  }
  lines.push(...secrets.map(({ line: secret }) => secret), ...gone.map(gap));
  for (const sent of waiting.values()) if (sent.room === room) lines.push(sent.line);
  list.replace(lines.filter((it) => it !== undefined));
}

/** @param {{ from: number, oldest: number } | undefined} gone */
const gap = (gone) => {
  const [first, last] = [gone?.from, (gone?.oldest ?? 0) - 1];
  const one = `Message ${first} is no longer available.`;
  const several = `Messages ${first} to ${last} are no longer available.`;
  const made = element('li', first === last ? one : several);
  made.className = 'gap';
  return made;
};

/** @param {string} name */
function join(name) {
  const known = new Room();
  rooms.set(name, known);
  enter(name, known);
  return known;
}

/** @param {string} name */
function open(name) {
  if (name !== room) type(false);
  room = name;
  history.replaceState(null, '', `#${name}`);
  $('#title').textContent = `#${name}`;
  document.title = `#${name} · chat`;
  const known = rooms.get(name) ?? join(name);
  known.unread = 0;
  draw();
  showRooms();
  showPeople();
  showTyping();
}

$('#say').onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  const field = $('#say').content;
  let text = field.value.trim();
  field.value = '';
  // The message itself says that it is written.
  clearTimeout(typing);
  typing = undefined;
  const [, typed] = /^\/to (.+)$/s.exec(text) ?? [];
  if (typed) return chooseReceiver(typed.trim());
  const [command] = /^\/\w*/.exec(text) ?? [];
  if (command && !text.startsWith('//')) {
    field.value = text;
    return complain(`${command} is not a command. Type // to start a message with /.`);
  }
  if (text.startsWith('//')) text = text.slice(1);
  if (!text) return;
  const id = crypto.getRandomValues(new Uint32Array(3)).join('-');
  list.add(addWaiting(id, receiver ? `@${receiver}` : room, text));
  complain('');
  keepWaiting();
  sayNext();
};

$('#say').onkeydown = (/** @type {KeyboardEvent} */ { key }) => {
  if (key === 'Escape') speakTo('');
};
$('#to button').onclick = () => speakTo('');
$('#messages').onscroll = () => {
  if (list.isAtEnd) $('#newest').hidden = true;
  askOlder();
};
$('#newest').onclick = () => list.end();

$('#say').oninput = () => {
  const text = $('#say').content.value;
  type(text !== '' && !text.startsWith('/') && !receiver);
};

$('#who').onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  complain('');
  hello($('#who').user.value.trim());
};

$('#enter').onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  complain('');
  open($('#enter').room.value);
  $('#enter').reset();
  $('#say').content.focus();
};

$('#late').onchange = () => {
  const { slow, ordered } = $('#late');
  late.isOn = slow.checked;
  late.isOrdered = ordered.checked || !slow.checked;
  ordered.disabled = !slow.checked;
  $('#messages').classList.toggle('numbered', slow.checked);
  // What was shown in another order is sorted again.
  if (late.isOrdered) open(room);
};

$('#talk').onclick = () => {
  $('#talk').disabled = true;
  open(GUESTS);
  converse(address(), GUESTS, () => {
    $('#talk').disabled = false;
  });
};

for (const { from = user, to, content, timestamp } of sentAlone()) {
  const made = line({ user: from, content, timestamp, sequence: 0 }, `privately to ${to}`);
  made.className = 'private mine';
  whispers.push({ line: made, timestamp });
}
for (const [id, place, content, time] of JSON.parse(sessionStorage.getItem('waiting') ?? '[]')) {
  addWaiting(id, place, content, time);
  if (!place.startsWith('@') && !rooms.has(place)) join(place);
}
if (own === before[0]) keepProof(...before, false);
onhashchange = () => open(asked());
$('#who').user.value = user.startsWith(GUEST) ? '' : user;
$('#who').hidden = $('#talk').hidden = signedIn !== '';
connect();
open(room);

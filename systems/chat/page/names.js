// Which names belong to this browser. Each member's page has a storage of its own: a name that was
// chosen at another one is proved by what that one's page has kept.

/** A member that does not answer for so long has no proof, ms. */
const PATIENCE_MS = 2_000;

// Tabs share the storage, so each name has entries of its own, which are read when they are needed.

/** The tokens of this tab's guests, which are not stored. @type {Map<string, string>} */
const guestTokens = new Map();
const random = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

/** The token that a server has confirmed for a name. The entry `tokens` holds those of earlier
 * versions. @param {string} name @returns {string | undefined} */
export function storedProof(name) {
  const earlier = new Map(Object.entries(JSON.parse(localStorage.getItem('tokens') ?? '{}')));
  return localStorage.getItem(`token ${name}`) ?? earlier.get(name);
}

/** Returns the token for a name. A new one is stored before it is sent: if the server's response is
 * lost, the name is ours all the same. @param {string} name */
export function proofOf(name, isForLater = true) {
  const known = guestTokens.get(name) ?? storedProof(name) ?? localStorage.getItem(`draft ${name}`);
  if (known) return known;

  const token = random();
  if (isForLater) localStorage.setItem(`draft ${name}`, token);
  else guestTokens.set(name, token);
  return token;
}

/** @param {string} name @param {string} token */
export function keepProof(name, token, isForLater = true) {
  if (isForLater) {
    localStorage.setItem(`token ${name}`, token);
    localStorage.removeItem(`draft ${name}`);
    guestTokens.delete(name);
  } else {
    guestTokens.set(name, token);
  }
}

/** Asks the page of another member. Only pages of members may open it, so it hears only them.
 * @param {string} server @param {string} name @returns {Promise<string>} */
function askAt(server, name) {
  // The storage of `localhost` is not that of its address.
  const host = server.replace(/^127\.0\.0\.1(?=:)/, location.hostname);
  const frame = document.createElement('iframe');
  const origin = `${location.protocol}//${host}`;
  frame.hidden = true;
  frame.src = `${origin}/proof`;
  return new Promise((found) => {
    const end = (/** @type {string} */ token) => {
      removeEventListener('message', hear);
      frame.remove();
      found(token);
    };
    const hear = (/** @type {MessageEvent} */ { source, data }) => {
      if (source !== frame.contentWindow) return;
      if (data === 'ready') frame.contentWindow?.postMessage(name, origin);
      else end(String(data));
    };
    addEventListener('message', hear);
    document.body.append(frame);
    setTimeout(end, PATIENCE_MS, '');
  });
}

/** Looks for a proof at other members, and keeps it. Returns whether there is one.
 * @param {string} name @param {string[]} servers */
export async function findProof(name, servers) {
  const others = servers.filter((server) => !server.endsWith(`:${location.port}`));
  const found = await Promise.all(others.map((server) => askAt(server, name)));
  const token = found.find((candidate) => candidate && candidate !== storedProof(name));
  if (token) keepProof(name, token);
  return Boolean(token);
}

// Replaces the name lookups of `dns`, which `net` and `dgram` also use.
"use strict";

const { binding } = require("../patches.cjs");
const channel = require("./channel.cjs");
const { errorNumber } = require("./errors.cjs");
const loop = require("./loop.cjs");

/** @typedef {{oncomplete: (error: number | string, ...results: unknown[]) => void}} Request */

const cares = binding("cares_wrap");

/** Returns the address of a host, if it is known. @param {string} name */
function resolve(name) {
  const { status, values } = channel.call("resolve", name);
  return status === "ok" ? values[0] : undefined;
}

/** @param {string} name @param {number} family 4, 6, or 0 for either @param {number} hints */
function lookUp(name, family, hints) {
  if (family === 6 && name === "localhost") return "::1";
  const ip = resolve(name);
  if (!ip || family === 0 || ip.includes(":") === (family === 6)) return ip;
  return family === 6 && hints & cares.AI_V4MAPPED ? `::ffff:${ip}` : undefined;
}

/** @param {Request} request @param {string} name @param {number} family @param {number} hints */
function getaddrinfo(request, name, family, hints) {
  loop.complete(() => {
    const ip = lookUp(name, family, hints);
    if (ip) request.oncomplete(0, [ip]);
    else request.oncomplete(errorNumber("EAI_NONAME"), null);
  });
  return 0;
}

/** @param {Request} request @param {string} name */
function queryA(request, name) {
  loop.complete(() => {
    const ip = resolve(name);
    if (ip) request.oncomplete(0, [ip], [0]);
    else request.oncomplete("ENOTFOUND");
  });
  return 0;
}

/** Machines have no IPv6 address. @param {Request} request @param {string} name */
function queryAaaa(request, name) {
  loop.complete(() => request.oncomplete(resolve(name) ? "ENODATA" : "ENOTFOUND"));
  return 0;
}

function install() {
  const refuseReverse = () => channel.reportEscape("looks up the name of an address");
  Object.assign(cares, { getaddrinfo, getnameinfo: refuseReverse });

  const resolver = cares.ChannelWrap.prototype;
  for (const name of Object.getOwnPropertyNames(resolver)) {
    if (!name.startsWith("query")) continue;
    const type = name.slice("query".length).toUpperCase();
    resolver[name] = () => channel.reportEscape(`queries DNS for ${type} records`);
  }
  Object.assign(resolver, { queryA, queryAaaa, getHostByAddr: refuseReverse });
}

module.exports = { install, resolve };

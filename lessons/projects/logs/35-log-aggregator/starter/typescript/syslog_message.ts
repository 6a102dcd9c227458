// Turns a syslog message (RFC 5424 or RFC 3164) into a line.

import glossy, { type SyslogMessage } from "@myndzi/glossy";
import { parseTime } from "./timestamps.ts";
import { NAME_LENGTH_MAX } from "./validation.ts";

const HEADER_FIELDS = 6; // In RFC 5424.

/** Returns the host, time and text. Anything unrecognized is kept whole, under `sender`. */
export function parseMessage(data: Buffer, sender: string): [string, number, string] {
  const message = data.toString().replaceAll("\0", "").trimEnd().replaceAll("\n", " ");
  const event = tryParse(message);
  const host = (event?.host || sender).slice(0, NAME_LENGTH_MAX);
  const fields = message.split(" ");
  if (event?.type === "RFC5424" && fields.length > HEADER_FIELDS) {
    // Structured data stays in the text, where a search can find it.
    const text = fields.slice(HEADER_FIELDS).join(" ").replace(/^- /, "");
    const tag = event.pid ? `${event.appName}[${event.pid}]` : event.appName;
    return [host, parseTime(fields[1]) ?? Date.now(), event.appName ? `${tag}: ${text}` : text];
  }
  // Its timestamp has neither a year nor a time zone, so the time of arrival is used.
  if (event?.type === "RFC3164" && event.time) return [host, Date.now(), event.message];
  return [sender, Date.now(), message];
}

function tryParse(message: string): SyslogMessage | null {
  try {
    return glossy.Parse.parse(message) ?? null;
  } catch {
    return null;
  }
}

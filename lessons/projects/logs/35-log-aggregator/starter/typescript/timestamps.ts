// Converts between RFC 3339 and milliseconds since 1970.

export const TIME_MAX = 253_402_300_799_999; // The end of the year 9999.
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$/;

export function parseTime(text: string): number | null {
  // On its own, Date.parse would also accept "1" and "May".
  const ms = RFC_3339.test(text) ? Date.parse(text) : Number.NaN;
  return ms >= 0 && ms <= TIME_MAX ? ms : null;
}

export function formatTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** Returns a line's time and text. A line without a timestamp gets the time of its arrival. */
export function splitTime(line: string): [number, string] {
  const [first] = line.split(" ", 1);
  const ms = parseTime(first);
  return ms === null ? [Date.now(), line] : [ms, line.slice(first.length + 1)];
}

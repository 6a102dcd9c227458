// The limits that both interpreters enforce.

/** A turn that takes longer times out, as it does natively. */
export const TURN_MS = 5000;
/** A program that writes more characters in one turn exits with a message. */
export const OUTPUT_MAX = 32 << 20;

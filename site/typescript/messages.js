// The wording that the host and the guest share.

export const CONTINUE_LOCALLY = "download your work and continue with an installed squall";

/** @param {string} feature */
export function unavailable(feature) {
  return `${feature} is not available in the browser. To use it, ${CONTINUE_LOCALLY}.`;
}

// Brings the page's figures to life.

/** @import { EmbeddedFigure, Figure } from "./protocol.js" */
/** @import { Scene, View } from "./view.js" */

import { drawClocks } from "./clocks.js";
import { drawCluster } from "./cluster.js";
import { FigureEngine } from "./engine.js";
import { drawGossip } from "./gossip.js";
import { LiveFigure } from "./live.js";
import { drawLogs } from "./logs.js";
import { drawQueue } from "./queue.js";
import { drawQuorums } from "./quorums.js";
import { RecordedFigure } from "./recording.js";
import { drawRing } from "./ring.js";
import { drawScale } from "./scale.js";

/** @type {Record<Figure["view"], View>} */
const VIEWS = {
  clocks: drawClocks,
  cluster: drawCluster,
  gossip: drawGossip,
  logs: drawLogs,
  queue: drawQueue,
  quorums: drawQuorums,
  ring: drawRing,
  scale: drawScale,
};

/** @param {Record<string, Scene>} scenes The scenes, by the names of their figures. */
export function mountFigures(scenes) {
  const engine = document.body.dataset.engine ? new FigureEngine() : null;
  for (const root of document.querySelectorAll("figure.live")) {
    try {
      /** @type {EmbeddedFigure} */
      const embedded = JSON.parse(root.querySelector("script")?.textContent ?? "");
      const scene = scenes[embedded.figure.name];
      const view = scene?.draw ?? VIEWS[embedded.figure.view];
      if (engine) new LiveFigure(root, embedded, view, engine, scene);
      else new RecordedFigure(root, embedded, view, scene);
    } catch (error) {
      // One broken figure must not disable the others.
      reportError(error);
    }
  }
}

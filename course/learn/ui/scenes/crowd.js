// The captions for the `scale` view, in which a thousand nodes need no further scenery.

/** @import { Scene } from "../figures/view.js" */

import { drawScale, findDecision, formatCount } from "../figures/scale.js";
import { formatDuration, svg } from "../figures/svg.js";

/** The top margin leaves room for the stamp. */
const CROWD_INSET = { side: 10, top: 16 };

/** @type {Scene} */
export const CROWD_SCENE = {
  draw(frame) {
    const { height, shapes, description } = drawScale({
      ...frame,
      width: frame.width - 2 * CROWD_INSET.side,
    });
    const transform = `translate(${CROWD_INSET.side} ${CROWD_INSET.top})`;
    return {
      height: height + CROWD_INSET.top,
      shapes: svg("g", { transform }, shapes),
      description,
    };
  },
  narrate({ model, step, time }) {
    const count = formatCount(model.nodes.length);
    if (step === 0) return `Each dot is one of ${count} nodes. The leader is in the middle.`;

    const decisions = model.operationsAt(time).slice(-2);
    const [all, few] = decisions.map((it) => formatDuration(findDecision(model, it).decided));
    return `With ${count} nodes, a vote of all takes ${all}, and a vote of five takes ${few}.`;
  },
};

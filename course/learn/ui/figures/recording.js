// A figure on a page without an engine, which plays the embedded run of its solution.

/** @import { EmbeddedFigure } from "./protocol.js" */
/** @import { Scene, View } from "./view.js" */

import { RunModel } from "./model.js";
import { Panel, panelButton, setEnabled } from "./panel.js";
import { Stage } from "./stage.js";

const RECORDING_INVITATION = "This is a recording of the solution. Press Play.";

export class RecordedFigure {
  #stage;
  #panel;
  #presses;
  /** The step at which playback stops. */
  #target = 0;
  #isPlaying = false;
  #play = panelButton("Play", () => this.#toggle());
  #back = panelButton("Back", () => this.#seek(this.#stage.step - 1));
  #next = panelButton("Step", () => {
    this.#seek((this.#isPlaying ? this.#stage.step : this.#target) + 1);
  });

  /** @param {Element} root @param {EmbeddedFigure} embedded @param {View} view
   * @param {Scene} [scene] */
  constructor(root, { figure, controls, run }, view, scene) {
    root.classList.add("recording");
    this.#presses = controls.presses;
    this.#stage = new Stage(figure, view, scene, new RunModel(run), controls);
    this.#panel = new Panel(root, figure, this.#stage, {
      tools: [this.#play, this.#back, this.#next],
    });

    for (const button of [...this.#panel.actions, ...this.#panel.options.flat()]) {
      button.setAttribute("disabled", "");
    }
    this.#panel.showSettings(controls.settings);
    this.#panel.isBusy = false;
    this.#showStep();
  }

  #toggle() {
    if (this.#isPlaying) return this.#seek(this.#stage.step);

    if (this.#stage.isAtEnd && !this.#panel.isBusy) {
      this.#stage.jumpTo(0);
      this.#showStep();
    }
    return this.#seek(this.#presses.length, true);
  }

  /** @param {number} target */
  async #seek(target, isPlaying = false) {
    const stage = this.#stage;
    this.#target = Math.min(target, this.#presses.length);
    this.#setPlaying(isPlaying);
    stage.speed = Infinity;
    if (this.#panel.isBusy) return;

    this.#panel.isBusy = true;
    while (stage.step < this.#target) {
      stage.speed = 1;
      this.#panel.highlight(this.#presses[stage.step]);
      await stage.playNextStep();
      this.#showStep();
      if (this.#isPlaying && !stage.isAtEnd) await stage.rest();
    }
    if (stage.step > this.#target) {
      stage.jumpTo(this.#target);
      this.#showStep();
    }

    this.#setPlaying(false);
    this.#panel.isBusy = false;
  }

  /** @param {boolean} isPlaying */
  #setPlaying(isPlaying) {
    this.#isPlaying = isPlaying;
    this.#play.textContent = isPlaying ? "Pause" : "Play";
  }

  #showStep() {
    const { step, isAtEnd } = this.#stage;
    this.#panel.highlight(this.#presses[step - 1]);
    this.#panel.report(RECORDING_INVITATION);
    setEnabled(this.#back, step > 0);
    setEnabled(this.#next, !isAtEnd);
  }
}

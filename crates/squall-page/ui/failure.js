// Shows the debugging view in place of the panels, for a failure of the user's program.

import { Debugger, Listing, ServerDebugger, answerFromSaved, drawDiagram } from './debugger.js';
import { hasServerCode } from './diagram.js';
import { $, html } from './dom.js';
import { nameMoment, page } from './moment.js';
import { isEmbedded, mayAct, post } from './source.js';

export const isDebugging = () => !$('#viewer').hidden;

/** @param {object} question */
const askServer = async (question) =>
  JSON.parse(await post(`debug ${JSON.stringify(question)}`, null));

/** @param {boolean} isShownFirst */
export function addDebugger(isShownFirst) {
  if (hasServerCode()) return addServerDebugger();

  const answers = page.about.debugger;
  // A lesson has its own debugging view, around its editor.
  if (!answers || isEmbedded || (answers === true && !mayAct)) return;

  const toPanels = html('button', 'Other panels');
  const view = new Debugger({
    ask: answers === true ? askServer : answerFromSaved(answers),
    isSaved: answers !== true,
    createCodeView: (files, onPick) => new Listing(files, onPick),
    advice: page.verdict.advice,
    buttons: [toPanels],
  });
  attachView(view, toPanels);
  if (isShownFirst) $('#debug').click();
}

/** The page opens on the diagram of servers, whose lines lead to this view. */
function addServerDebugger() {
  const { text: headline = '', sequence } = page.verdict;
  const { steps = [], lanes = [] } = sequence ?? {};
  const toPanels = html('button', 'Other panels');
  const story = { headline, steps, sources: page.about.sources ?? {} };
  const view = new ServerDebugger(story, drawDiagram(steps, lanes, true), [toPanels]);
  attachView(view, toPanels);

  $('#diagram').addEventListener('click', (/** @type {Event} */ { target }) => {
    const step = target instanceof HTMLElement && target.dataset.codeStep;
    if (!step) return;
    $('#debug').click();
    view.select(Number(step));
  });
}

/** @param {{ root: HTMLElement, open(): void }} view @param {HTMLElement} toPanels */
function attachView(view, toPanels) {
  $('#viewer').append(view.root);

  toPanels.onclick = () => {
    $('#viewer').hidden = true;
    $('#debug').focus();
    nameMoment(true);
  };
  $('#debug').onclick = () => {
    page.playing = false;
    $('#viewer').hidden = false;
    // With a moment in its address, the page would open the panels after a reload.
    nameMoment(false);
    view.open();
  };
  $('#debug').hidden = false;
}

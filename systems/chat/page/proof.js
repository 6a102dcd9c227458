// Tells the page of another member what proves a name that was chosen here. The policy of this page
// lets only members of this group open it in a frame.

import { storedProof } from './names.js';

if (parent !== window) {
  addEventListener('message', ({ source, data, origin }) => {
    if (source === parent) parent.postMessage(storedProof(data) ?? '', origin);
  });
  parent.postMessage('ready', '*');
}

// The entry point of the tour's pages. `contributing/write-lessons.md` explains how to add a scene.

import { mountFigures } from "../figures/mount.js";
import { CROWD_SCENE } from "./crowd.js";
import { ELECTION_SCENE } from "./election.js";
import { LETTERS_SCENE } from "./letters.js";
import { LUGGAGE_SCENE } from "./luggage.js";
import { PAYMENT_SCENE } from "./payment.js";
import { RUSH_SCENE } from "./rush.js";
import { SEAT_SCENE } from "./seat.js";
import { CAP_SCENE, DESKS_SCENE, QUORUM_SCENE, SLOW_NEWS_SCENE } from "./station-stories.js";

mountFigures({
  "stale-read": DESKS_SCENE,
  "five-desks": DESKS_SCENE,
  "slow-news": SLOW_NEWS_SCENE,
  "double-charge": PAYMENT_SCENE,
  "pen-pals": LETTERS_SCENE,
  "desk-quorums": QUORUM_SCENE,
  cap: CAP_SCENE,
  "two-crowns": ELECTION_SCENE,
  "last-seat": SEAT_SCENE,
  "left-luggage": LUGGAGE_SCENE,
  "thousand-nodes": CROWD_SCENE,
  "ticket-rush": RUSH_SCENE,
});

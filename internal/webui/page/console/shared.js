// The code that the console shares with the playground, as a module. The server inserts it here.

/* global $, act, ask, input, isLost, loseInputs, lostResponse, make, over, paint, print, running, say */
/* global restart, restarting, showLine, stop, template */
/* global secret:writable, world:writable */
/* include shared.js */

export {$, act, ask, input, isLost, loseInputs, lostResponse, make, over, paint, print, running, say};
export {restart, restarting, secret, showLine, stop, template, world};

export function setSecret(text) {
  secret = text;
}

export function setWorld(id) {
  world = id;
}

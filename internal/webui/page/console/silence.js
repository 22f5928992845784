// While syncsh web does not respond, the page says so and hides its data. Drafts and forms stay.

import {setText} from "./draw.js";
import {pollObjects} from "./objects.js";
import {pollView} from "./place.js";
import {$, over} from "./shared.js";

// The ms after which a status is overdue. syncsh web sends one within 3 s even if no node responds.
export const silenceMax = 5000;

const silenceText = "syncsh web is not responding. If it has stopped, start it again and open the address that it prints.";

let isSilent = false;

/**
 * showInDialogs repeats a notice in each dialog, since a dialog covers the header.
 * @param {string} text
 */
function showInDialogs(text) {
  if (over) return; // they say why
  for (const notice of document.querySelectorAll("dialog .notice")) {
    if (notice.textContent !== text) notice.textContent = text;
  }
}

export function beginSilence() {
  isSilent = true;
  document.body.classList.add("silent");
  setText("health", silenceText);
  showInDialogs(silenceText);
  $("health").className = "error";
}

// endSilence shows the data once it has been read again. A response that was held up may be outdated.
export async function endSilence() {
  if (!isSilent) return;
  isSilent = false;
  showInDialogs("");
  pollObjects();
  await pollView();
  document.body.classList.toggle("silent", isSilent);
}

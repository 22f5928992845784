// What a tab remembers across reloads.

import {secret, setSecret} from "./shared.js";

// The address that syncsh prints has the secret instead of a place.
export const hasSecret = () => /^#[^/]/.test(location.hash);

// takeSecret moves the secret out of the URL, so that a copied link lacks it.
export function takeSecret() {
  if (hasSecret()) return history.replaceState(null, "", "#/");
  try {
    setSecret(localStorage.getItem("secret") || "");
  } catch { // the browser blocks storage, so only the printed address works
    setSecret("");
  }
}

// keepSecret stores the secret for reloads and other tabs. Only this origin can read it, and the browser
// never sends it by itself. Any site can link to a wrong one, so call this only once it has been accepted.
export function keepSecret() {
  try {
    localStorage.setItem("secret", secret);
  } catch { // as in takeSecret
  }
}

// What a tab remembers across reloads.

import {clusterName} from "./format.js";
import {secret, setSecret} from "./shared.js";

let ownCluster = ""; // the id of the cluster that this tab showed before it was reloaded

// The address that syncsh prints has the secret instead of a place.
export const hasSecret = () => /^#[^/]/.test(location.hash);

// takeSecret moves the secret out of the URL, so that a copied link lacks it. Opening the printed address
// is the only way to move a tab to another cluster.
export function takeSecret() {
  if (hasSecret()) return history.replaceState(null, "", "#/");
  try {
    ownCluster = sessionStorage.getItem("cluster") || "";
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

// keepCluster ties the tab to a cluster, or returns why it can't show that one. All tabs share the stored
// secret, which may by now be that of another syncsh web on the same port.
export function keepCluster(id) {
  if (id === ownCluster) return "";
  if (ownCluster) {
    return `This tab belongs to ${clusterName(ownCluster)}, but its address now serves another cluster. To switch, open the address that syncsh printed.`;
  }
  ownCluster = id;
  try {
    sessionStorage.setItem("cluster", id);
  } catch { // as in takeSecret
  }
  return "";
}

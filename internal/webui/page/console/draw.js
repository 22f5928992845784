// Updates of the page that leave its unchanged parts alone.

import {$} from "./shared.js";

export function setText(id, text) {
  if ($(id).textContent !== text) $(id).textContent = text;
}

// patch gives parent one child per item. A child is rebuilt only if its item has changed, so
// that polling disturbs neither the selection nor a click. The focus moves to the new child.
export function patch(parent, items, build) {
  items.forEach((item, i) => {
    const old = parent.children[i];
    const json = JSON.stringify(item);
    if (old?.json === json) return;
    const child = Object.assign(build(item, old), {json});
    const hadFocus = old?.contains(document.activeElement);
    if (old) old.replaceWith(child);
    else parent.append(child);
    if (hadFocus) (child.querySelector("button") || child).focus({preventScroll: true});
  });
  while (parent.children.length > items.length) parent.lastChild.remove();
}

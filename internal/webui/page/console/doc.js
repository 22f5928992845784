// The comment of an object or a method.

import {make} from "./shared.js";

/**
 * buildDoc shows a comment's paragraphs, `code` and **bold** text. Of a link it shows only the text.
 * @param {string} text
 */
export function buildDoc(text) {
  const inline = part => {
    if (part.startsWith("`")) return make("code", {}, part.slice(1, -1));
    return make("b", {}, part.slice(2, -2));
  };
  return make("div", {class: "doc"}, ...text.split(/\n\s*\n/).map(paragraph => {
    const parts = paragraph.replace(/(?<![\w\]])\[([^[\]]+)\]\([^()\s]+\)/g, "$1").split(/(`[^`]+`|\*\*[^*]+\*\*)/);
    return make("p", {class: /^ {2}/m.test(paragraph) ? "lines" : ""}, ...parts.map((part, i) => i % 2 ? inline(part) : part));
  }));
}

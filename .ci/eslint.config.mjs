import { readFileSync, readdirSync } from "node:fs";
import js from "@eslint/js";
import ts from "typescript-eslint";

// Prettier would otherwise spread one declaration or one unbraced branch over several lines.
const layout = { files: ["sdk/**"], rules: { "one-var": ["error", "never"], curly: ["error", "multi-line"] } };

// The console's files are served as one script, so each sees the top-level names of the others.
const page = new URL("../internal/webui/page/", import.meta.url);
const scripts = ["shared.js", ...readdirSync(new URL("console", page)).map(name => "console/" + name).filter(name => name.endsWith(".js"))];
const declared = scripts.flatMap(name => {
  const source = readFileSync(new URL(name, page), "utf8");
  const variables = [...source.matchAll(/^(let|const) (.*)/gm)].flatMap(([, keyword, rest]) =>
    [...rest.matchAll(/(?:^|, )([\w$]+)(?= =|;)/g)].map(([, variable]) => [variable, keyword === "let" ? "writable" : "readonly"]));
  return [...variables, ...[...source.matchAll(/^(?:async )?function (\w+)/gm)].map(([, f]) => [f, "readonly"])];
});
const browser = ["addEventListener", "clearTimeout", "document", "history", "localStorage", "location", "performance", "setTimeout", "URLSearchParams"];
const webConsole = {
  files: ["internal/webui/page/console/*.js"],
  languageOptions: { sourceType: "script", globals: Object.fromEntries([...browser.map(name => [name, "readonly"]), ...declared]) },
  rules: {
    "no-redeclare": ["error", { builtinGlobals: false }],
    "@typescript-eslint/no-unused-vars": ["error", { vars: "local" }],
    "one-var": ["error", "never"],
    // Users' text must never become markup or code.
    "no-eval": "error",
    "no-restricted-properties": ["error", ...["innerHTML", "outerHTML", "insertAdjacentHTML"].map(property => ({ property }))],
  },
};

export default [js.configs.recommended, ...ts.configs.recommended, layout, webConsole];

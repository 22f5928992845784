import js from "@eslint/js";
import ts from "typescript-eslint";

// Prettier would otherwise spread one declaration or one unbraced branch over several lines.
const layout = { files: ["sdk/**"], rules: { "one-var": ["error", "never"], curly: ["error", "multi-line"] } };

const browser = ["addEventListener", "clearTimeout", "document", "Event", "history", "localStorage", "location", "performance", "sessionStorage", "setTimeout", "URLSearchParams"];
const webConsole = {
  files: ["internal/webui/page/console/*.js"],
  languageOptions: { globals: Object.fromEntries(browser.map(name => [name, "readonly"])) },
  rules: {
    "one-var": ["error", "never"],
    // Users' text must never become markup or code.
    "no-eval": "error",
    "no-restricted-syntax": ["error", "ImportExpression"],
    "no-restricted-properties": ["error", ...["innerHTML", "outerHTML", "insertAdjacentHTML"].map(property => ({ property }))],
  },
};

export default [js.configs.recommended, ...ts.configs.recommended, layout, webConsole];

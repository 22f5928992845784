import js from "@eslint/js";
import ts from "typescript-eslint";

// Prettier would otherwise spread one declaration or one unbraced branch over several lines.
const layout = { files: ["sdk/**"], rules: { "one-var": ["error", "never"], curly: ["error", "multi-line"] } };

export default [js.configs.recommended, ...ts.configs.recommended, layout];

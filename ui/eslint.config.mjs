// scripts/lint chooses the files and runs ESLint from the root of the repository.

import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

export default [
  js.configs.recommended,
  ...typescript.configs.recommended,
  { languageOptions: { globals: globals.browser, parserOptions: { jsxPragma: "h" } } },
  { files: ["**/*.mjs"], languageOptions: { globals: globals.node } },
];

// For `make analyze`. The patterns are relative to the top folder, where scripts/analyze runs eslint.
import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

export default [
  js.configs.recommended,
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.ts"] })),
  { files: ["**/*.ts"], rules: { "@typescript-eslint/no-unused-vars": ["error", { ignoreRestSiblings: true }] } },
  { files: ["**/*.mjs"], languageOptions: { globals: globals.node } },
  { files: ["gateway/ui/**/*.js"], languageOptions: { globals: globals.browser } },
];

// The browser tests run in Node and send functions to a page, so both sets of globals apply.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [js.configs.recommended, { languageOptions: { globals: { ...globals.node, ...globals.browser } } }];

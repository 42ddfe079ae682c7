// Replaces `import.meta.url` in the chunks of the bundle, which are not ES modules (see build.mjs).
export const portolanPartUrl = /* @__PURE__ */ (() => require('node:url').pathToFileURL(__filename).href)();

// Stands for `import.meta.url` in the parts of the program, which are no ES modules (build.mjs).
export const portolanPartUrl = /* @__PURE__ */ (() => require('node:url').pathToFileURL(__filename).href)();

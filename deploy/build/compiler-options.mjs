// esbuild ignores every tsconfig.json below a folder named node_modules, where an installed package builds itself.
// Both builds therefore pass the options of tsconfig.json and src/ui/tsconfig.json that affect the output.
// `strict` is omitted, because these options also apply to third-party packages, which may need sloppy mode.
export const tsconfigRaw = {
  compilerOptions: {
    target: 'es2025',
    verbatimModuleSyntax: true,
    jsx: 'react-jsx',
    jsxImportSource: 'preact',
  },
};

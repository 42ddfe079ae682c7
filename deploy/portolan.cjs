#!/usr/bin/env node
// The command `portolan` of an npm install. Packages made by `npm pack` or from git come without the program where npm
// runs no scripts; then the first use builds it from the sources beside it.
// CommonJS, because Node's loader of ES modules takes longer to start than a quick command to run.
const { existsSync } = require('node:fs');

const run = () => require('../dist/portolan.js');
if (existsSync(`${__dirname}/../dist/portolan.js`)) run();
else void import('./build/first-use.mjs').then(run);

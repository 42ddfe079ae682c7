#!/usr/bin/env node
// Implements the `portolan` command of an npm installation. If npm runs no scripts, a package from `npm pack` or git
// has no bundle, and the first run builds it from the included sources. This file is CommonJS because the ES module
// loader of Node.js takes longer to start than a short command takes to run.
const { existsSync } = require('node:fs');

const run = () => require('../dist/portolan.js');
if (existsSync(`${__dirname}/../dist/portolan.js`)) run();
else void import('./build/first-use.mjs').then(run);

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: npm test
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm test

  macos:
    name: npm test and the scripts on macOS
    runs-on: macos-26
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests read the scripts of earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - name: Prefer the system's Bash 3.2 and tools to those of Homebrew
        run: printf '%s\n' /usr/bin /bin >>"$GITHUB_PATH"
      - run: bash -c '[[ $BASH_VERSION == 3.2.* ]]'
      - run: npm test
      - run: npx vitest run test/unit/deploy/ test/e2e/deployment/
        if: ${{ !cancelled() }}

  check:
    name: Static checks
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm run check

  system:
    name: Tier ci
    uses: ./.github/workflows/tier.yml
    with:
      selection: ci

  audit:
    name: Audit runtime dependencies
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm audit --omit=dev

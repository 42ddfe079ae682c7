# This is apart from the nightly run, which a release requires, because new seeds also raise false alarms.
name: Marker search

on:
  schedule:
    - cron: '47 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    name: The marker test with new seeds
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm run build
      - run: node test/simulation/deployment/marker-search.ts
        env:
          PORTOLAN_SOAK: 'true'

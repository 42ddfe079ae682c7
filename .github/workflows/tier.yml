# Runs one tier of the tests, with a machine for each of its parts (test/helpers/tiers.ts).
name: Tier

on:
  workflow_call:
    inputs:
      tier:
        type: string
        required: true
  workflow_dispatch:
    inputs:
      tier:
        description: The tier to run
        type: choice
        options: [release, ci]

permissions:
  contents: read

jobs:
  part:
    name: ${{ matrix.part }}
    runs-on: ubuntu-latest
    # The longest part, `release:comparisons`, can take 90 minutes on two cores, and longer with empty caches.
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        part: [cluster, interop, containers, calls, deploy, comparisons]
    # The tests take their peers from Debian, start Docker daemons and create network namespaces.
    container:
      image: node:24-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/cache@v5
        with:
          path: |
            .cache/base-images
            .cache/clients
            .cache/compose
            .cache/engines
            .cache/nftables
            .cache/nginx
            .cache/peer
            .cache/tools
          # Each job installs only what its suites need, so each has its own cache.
          key: ${{ inputs.tier }}-${{ matrix.part }}-${{ hashFiles('test/**/*.sh') }}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/run ${{ inputs.tier }}:${{ matrix.part }}

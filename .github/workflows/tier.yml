# Runs a selection of the tests on several machines. The runner divides it by test/runner/durations.json.
name: Tier

on:
  workflow_call:
    inputs:
      selection:
        type: string
        required: true
      minutes:
        type: number
        default: 90
  workflow_dispatch:
    inputs:
      selection:
        description: The tier to run
        type: choice
        options: [release, ci, nightly]

permissions:
  contents: read

jobs:
  shard:
    name: Shard ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes || 90 }}
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    # The tests take their peers from Debian, start Docker daemons and create network namespaces.
    container:
      image: node:26-bookworm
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
          key: ${{ inputs.selection }}-${{ matrix.shard }}-${{ hashFiles('test/**/*.sh') }}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/run ${{ inputs.selection }} --shard=${{ matrix.shard }}/${{ strategy.job-total }}

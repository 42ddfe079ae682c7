name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}

jobs:
  soak:
    name: The tier nightly, and full sizes with new seeds
    uses: ./.github/workflows/tier.yml
    with:
      selection: soak
      # GitHub allows a job six hours.
      minutes: 360

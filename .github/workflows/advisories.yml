# Separate from CI and releases, so that a new advisory blocks no fix.
name: Advisories

on:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: advisories

jobs:
  check:
    name: Compare Cargo.lock with the RustSec database
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install cargo-deny
        run: cargo install --locked cargo-deny
      - name: Check the advisories
        run: cargo deny check advisories

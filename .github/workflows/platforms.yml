# Separate from CI, so that it blocks no release.
name: Platforms

on:
  schedule:
    - cron: "29 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: platforms

env:
  CARGO_INCREMENTAL: "0"
  RUSTUP_TOOLCHAIN: stable

jobs:
  macos:
    name: Demo and portable tests on macOS
    runs-on: macos-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build
        run: rustup update stable && cargo build --locked
      - name: Break the demo and wait for its incident
        timeout-minutes: 5
        run: |
          PATH=$PWD/target/debug:$PATH
          vigilmon up --demo &
          trap 'kill $!' EXIT
          until vigilmon demo break; do sleep 2; done
          until vigilmon incident list --open -o json | grep demo-shop; do sleep 2; done
      - name: Run the portable tests
        run: cargo test --locked -p vigilmon-model -p vigilmon-common -p vigilmon-proto

  arm64:
    name: Quick tests on arm64
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Run the tests
        run: rustup update stable && tests/run

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Test (${{ matrix.command }})
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, .ci/run release, tests/run deploy --install]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Free up disk space for the builds and container images
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Run the tests
        env:
          COMMAND: ${{ matrix.command }}
        run: |
          read -ra command <<<"$COMMAND"
          .github/in-debian env CARGO_INCREMENTAL=0 RUST_BACKTRACE=1 "${command[@]}"

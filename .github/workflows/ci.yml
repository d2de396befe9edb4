name: CI

on:
  push:
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 1 * * 6"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  hosted:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: lints, build: check, run: cargo fmt --all --check && cargo clippy --workspace --all-targets --locked -- -D warnings }
          - { name: quick, build: test, run: tests/run quick }
          - { name: histories, build: test, run: tests/run histories }
          - { name: rehearsals, build: test, run: tests/run scenarios }
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - run: rustup toolchain install 1.100 --profile minimal --component rustfmt,clippy && rustup default 1.100
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: ${{ matrix.build }}
      - if: matrix.name == 'rehearsals'
        uses: actions/cache@v4
        with:
          path: ~/.cache/understudy/cargo-nextest-*
          key: nextest-${{ hashFiles('tests/lab/parts.sh') }}
      - run: ${{ matrix.run }}

  # Real Ceph, Kubernetes nodes and Nexus need root and Debian's packages. The repository variable LAB_RUNNER is the label of a
  # Debian 12 runner with Rust, Go and 24 GiB of memory, whose runner process is root. Pull requests never run there.
  lab:
    if: vars.LAB_RUNNER != '' && github.event_name != 'pull_request'
    runs-on: ${{ vars.LAB_RUNNER }}
    timeout-minutes: ${{ github.event_name == 'push' && 90 || 1440 }}
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - if: github.event_name == 'push'
        run: .ci/run
      - if: github.event_name != 'push'
        run: CARGO_TARGET_DIR="$HOME/.cache/understudy/target" tests/run full

name: CI

on:
  push:
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - run: rustup toolchain install 1.95 --profile minimal --component rustfmt,clippy && rustup default 1.95
      - run: cargo fmt --all --check
      - run: cargo clippy --workspace --all-targets --locked -- -D warnings
      - run: tests/run quick

  # Real Ceph, Kubernetes nodes and Nexus need root and cgroup v1, which GitHub's runners lack. The repository variable LAB_RUNNER is the
  # label of a Debian 12 runner that has both, and Rust and Go; its runner process is root. Pull requests never run there.
  full:
    if: vars.LAB_RUNNER != '' && github.event_name != 'pull_request'
    runs-on: ${{ vars.LAB_RUNNER }}
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - run: .ci/run

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  all:
    name: checks and all tests
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The stages install Debian's packages as root. Tests mount file systems and create network namespaces, which needs
    # privileges, and they leave orphans that an init process must reap.
    container:
      image: node:24.24.0-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests run earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let Git read a checkout that belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the system tools that the image lacks
        run: apt-get update -q && apt-get install -qy iproute2
      # `.ci/run` takes Go and several servers from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: .ci/run packages
      - run: .ci/run checks
      - run: .ci/run programs
      - run: .ci/run tests

  fast:
    name: npm test on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      # This provides npm. The tests run on the Node.js that `npm ci` installs.
      - uses: actions/setup-node@v5
        with:
          node-version: 24.24.0
          cache: npm
      - run: npm ci
      - run: npm test

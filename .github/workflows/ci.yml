name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24.24.0
          cache: npm
      - run: .ci/run packages checks

  tests:
    name: tests, shard ${{ matrix.shard }}
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      - uses: ./.github/actions/prepare
      - run: .ci/run --shard ${{ matrix.shard }}/${{ strategy.job-total }} tests

  nightly:
    name: nightly, ${{ matrix.name }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: the nightly tier
            command: .ci/run nightly
          - name: coverage
            command: .ci/run coverage
          - name: random tests on a new seed
            command: npm run trial fresh
          - name: soaks on new seeds
            command: .ci/run soaks
          # With CI=true, the deep tier runs only an eighth of the mutants.
          - name: all mutants
            command: CI=false npm run test:deep
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:24.24.0-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: ${{ matrix.command }}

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

  # To publish the manual, choose GitHub Actions as the source of the repository's Pages, and set the repository's
  # variable PUBLISH_SITE to true.
  site:
    name: publish the manual
    if: vars.PUBLISH_SITE == 'true' && github.ref == 'refs/heads/main' && github.event_name != 'schedule'
    needs: [checks, tests]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24.24.0
          cache: npm
      - id: pages
        uses: actions/configure-pages@v5
      - run: npm ci
      - run: npm run docs site -- --build-only --base "$BASE" --repository "$FILES"
        env:
          BASE: ${{ steps.pages.outputs.base_path }}/
          FILES: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.sha }}
      - uses: actions/upload-pages-artifact@v4
        with:
          path: site/dist/html
      - id: deployment
        uses: actions/deploy-pages@v4

name: Trials

on:
  schedule:
    - cron: '43 5 * * 6'
  workflow_dispatch:
    inputs:
      short:
        description: Run only a short round of each trial
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  trials:
    name: trials, shard ${{ matrix.shard }}
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: node:24.24.0-bookworm
      options: --privileged --cgroupns host --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - name: Install the programs that only trials need
        run: |
          apt-get install -qy --no-install-recommends mmdebstrap qemu-system-x86
      - run: npm run trial all -- --afresh --shard ${{ matrix.shard }}/${{ strategy.job-total }} ${{ inputs.short && '--short' || '' }}
        # This leaves the job time to keep the results.
        timeout-minutes: 320
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: trials-${{ matrix.shard }}-attempt-${{ github.run_attempt }}
          path: |
            .trials
            scripts/trial/results.json
          include-hidden-files: true
          retention-days: 90

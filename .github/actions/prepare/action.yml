name: Prepare
description: Installs the packages and programs that the tests need, in a Debian container with a checkout.

runs:
  using: composite
  steps:
    - name: Let Git read a checkout that belongs to the runner's user
      run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - name: Install the system tools that the image lacks
      run: apt-get update -q && apt-get install -qy iproute2
      shell: bash
    # `.ci/run` takes Go and several servers from conda-forge.
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-version: 2.9.0-0
        init-shell: none
    - run: .ci/run packages programs
      shell: bash

# Runs every part of tests/release-check once a week, each in a job of its own: the release gate, and the long tests
# that do not fit in it.
name: Weekly checks

on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The jobs share no files, so each builds what it needs.
      - id: list
        shell: bash
        run: |
          names=$(tests/release-check --list --all | cut -d ' ' -f 1 | jq -cRn '[inputs]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  check:
    name: ${{ matrix.part }}
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    # The tests install Debian's packages, and create namespaces and control groups.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
      # The tests' container engines keep their layers here, which must not be on the container's overlay file system.
      volumes: [/var/tmp]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build 0.5.0.
          fetch-depth: 0
          persist-credentials: false
      # The browser tools need a later Node.js than Debian 12 has.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # It installs the oldest and the newest PostgreSQL.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      # A week without commits gets new seeds too.
      - run: tests/release-check --seeds "$GITHUB_RUN_NUMBER" ${{ matrix.part }}

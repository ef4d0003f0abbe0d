# Runs `tests/run --long` once a week, in parts, because GitHub ends a job after six hours.
name: Long tests

on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { part: fuzzing, arguments: "fuzz/" }
          - { part: simulation on SQLite, arguments: "cronlatch/simulation::" }
          - { part: simulation on PostgreSQL, arguments: "integration/simulation::" }
          - { part: rule mutants, arguments: "/mutants::rules::" }
          - { part: chaos mutants, arguments: "/mutants::chaos::" }
          - { part: chaos and soak, arguments: "/fleet:: /selftest:: /soak::" }
          - { part: stores and models, arguments: "/million:: /protocol:: /store::" }
          # This part has no filter, so it includes every new suite, and the benchmarks.
          - part: everything else
            arguments: >-
              --skip fuzz/ --skip /simulation:: --skip /mutants::rules:: --skip /mutants::chaos::
              --skip /fleet:: --skip /selftest:: --skip /soak:: --skip /million:: --skip /protocol:: --skip /store::
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    # The tests install Debian's packages, and create namespaces and control groups.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
      # The tests' container engines keep their layers here, which must not be on the container's overlay file system.
      volumes: [/var/tmp]
    env:
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      # The browser tools need a later Node.js than Debian 12 has.
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      # It installs the oldest and the newest PostgreSQL.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: tests/run --long ${{ matrix.arguments }}

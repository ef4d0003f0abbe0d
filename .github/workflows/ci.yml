# Checks every change. For a tag such as v0.3.0, it also builds the packages and attaches them to a draft release.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests install Debian's packages, and create namespaces and control groups.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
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
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      # .ci/run keeps its tools and the built dependencies in ~/.cache. Cargo may rebuild a dependency whose sources
      # are newer than its build, so the registry is kept too.
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/cronlatch
            /usr/local/cargo/registry
          key: check-${{ hashFiles('Cargo.*', '.cargo/*', '.ci/*', '.github/**', 'tests/install', 'tests/http/*.txt') }}
      - run: bash .ci/run

  package:
    if: github.ref_type == 'tag'
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: .ci/package
      - name: Install the .deb and run the demo
        run: |
          sudo apt-get install -y ./target/dist/*.deb
          cronlatch demo --duration 1m
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: target/dist/cronlatch*

  release:
    needs: [check, package]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - run: sha256sum cronlatch* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "cronlatch ${GITHUB_REF_NAME#v}" cronlatch* SHA256SUMS
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

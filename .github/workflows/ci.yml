# Tests every change, builds the release files, and publishes them with their checksums for a version's tag.
name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the tests as root
        run: sudo env "PATH=$PATH" .ci/run --shard ${{ matrix.shard }}/3

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - run: npm run release -- --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: release/

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      # npm lacks some versions of Node for Macs.
      - run: npm ci --ignore-scripts && npm link --ignore-scripts
      - run: cd "$RUNNER_TEMP" && shoal sim run "$GITHUB_WORKSPACE/examples/scenarios/maintenance.yaml"
      - run: npm run release
      - name: Test the client and the simulator
        run: >-
          node test/run.ts --only unit/runtime/client/ --only unit/runtime/admin/add --only unit/runtime/admin/deploy/translate
          --only unit/sim/ --only test/scenario/

  install:
    needs: build
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Install the package and start a peer
        run: |
          sha256sum --check SHA256SUMS
          sudo apt-get update
          sudo apt-get install -y ./shoal_*_"$(dpkg --print-architecture)".deb
          sudo shoal install
          sudo shoal status

  publish:
    if: github.ref_type == 'tag'
    needs: [test, install]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Check the files against their checksums and the tag
        run: |
          sha256sum --check SHA256SUMS
          test -f "shoal_${GITHUB_REF_NAME#v}_amd64.deb"
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --repo "$GITHUB_REPOSITORY" --generate-notes ./*
        env:
          GH_TOKEN: ${{ github.token }}

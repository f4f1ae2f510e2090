name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [core, cluster, scenarios]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: gcc:16
      # The tests create network namespaces, and mount disks that lose unsynced data. They also need an init that
      # reaps the processes which they kill.
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory '*'
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests of upgrades build release 1.5.0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false # the Go package has no dependencies
      - name: Install actionlint
        if: matrix.part == 'core'
        run: GOBIN=/usr/local/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - run: .ci/run ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-logs-${{ matrix.part }}
          path: build/test-logs

  # The packages are built with link-time optimization, which finds warnings that the other builds do not.
  release-build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: gcc:16
    steps:
      - uses: actions/checkout@v7
      - run: scripts/install-deps
      - run: make -j"$(scripts/job-count)" VARIANT=release WERROR=1

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        steps:
          - packages
          - cmd/syncsh lint hostile spilled
          - instrument race
          - cluster manual replicate upgrade
          - clients helpers
          - browser chaos
          - memory
    runs-on: ubuntu-24.04
    # .ci/run installs Debian's packages. Ubuntu's chromium is a snap, which the tests can't drive.
    container:
      image: golang:1.27-bookworm
      options: --init --shm-size 1g
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the suite "upgrade" builds the released commits
          persist-credentials: false
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory '*'
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: bash .ci/run '${{ matrix.steps }}'

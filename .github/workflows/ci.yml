# A release waits for this workflow. Jobs that have never passed belong in advisory.yml.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  thorough:
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, .ci/run system]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # .ci/run installs Debian packages, and its tests create network and mount namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          path: titan
          # The tests install from a clone of this checkout.
          fetch-depth: 0
          persist-credentials: false
      - name: Fetch the Raft conformance data
        uses: actions/checkout@v7
        with:
          repository: etcd-io/raft
          ref: cdfbeed3149e6dd1c7881853d8ed5993ffcd6be2
          path: shared/conformance/etcd-raft
          persist-credentials: false
      - name: Keep the build of the last release
        uses: actions/cache@v6
        with:
          path: ~/.cache/titan-releases-2
          key: releases-${{ hashFiles('titan/docs/operate/upgrade.md', 'titan/test/released/build-release.mjs') }}
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: ${{ matrix.command }}
        working-directory: titan

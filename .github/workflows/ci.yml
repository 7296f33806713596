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
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: ["20.19", "26"]
        include:
          - { os: ubuntu-24.04-arm, node: "24" }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    defaults:
      run:
        # On Windows this is Git's bash, which the completion tests need on the PATH.
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
      - run: npm test -- --continue
      - run: npm run check -- --continue
      - run: npm run pack-check
      - run: npm run install-check -- npm-tarballs

  thorough:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # .ci/run installs Debian packages, and its tests create network and mount namespaces.
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          path: titan
          # The tests install from a clone of this checkout.
          fetch-depth: 0
          persist-credentials: false
      - name: Fetch the Raft conformance data
        uses: actions/checkout@v5
        with:
          repository: etcd-io/raft
          ref: cdfbeed3149e6dd1c7881853d8ed5993ffcd6be2
          path: shared/conformance/etcd-raft
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run
        working-directory: titan

  coverage:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - run: npm run coverage
      - uses: actions/upload-artifact@v4
        with:
          name: coverage
          path: |
            apps/*/coverage
            packages/*/coverage

  image:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --file deploy/docker/Dockerfile --tag titan .
      - name: Write and read a key
        run: |
          docker run --detach --name titan --read-only --tmpfs /tmp titan
          timeout 120 sh -c 'until docker exec titan titan put greeting hello; do sleep 1; done'
          test "$(docker exec titan titan get greeting)" = hello
      - if: failure()
        run: docker logs titan

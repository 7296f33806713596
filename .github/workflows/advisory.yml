# A release does not wait for these jobs. Move each to ci.yml once it has passed on GitHub.
name: Advisory

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: advisory-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    defaults:
      run:
        # On Windows this is Git's bash, which the completion tests need on the PATH.
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm test -- --continue
      - run: npm run check -- --continue
      - run: npm run pack-check
      - run: npm run install-check -- npm-tarballs

  coverage:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm run coverage
      - uses: actions/upload-artifact@v7
        with:
          name: coverage
          path: |
            apps/*/coverage
            packages/*/coverage

  image:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: docker build --file deploy/docker/Dockerfile --tag titan .
      - name: Write and read a key
        run: |
          docker run --detach --name titan --read-only --tmpfs /tmp titan --insecure
          docker exec titan titan init
          docker exec titan titan put greeting hello
          test "$(docker exec titan titan get greeting)" = hello
      - if: failure()
        run: docker logs titan

packages:
  - packages/*
  - apps/*
  - examples

# npm copies the published packages from a clone, and knows neither "catalog:" nor "workspace:". So
# their `dependencies` name plain versions, which a test compares with the catalog.
linkWorkspacePackages: true

# One version of each dependency; packages refer to it as "catalog:".
catalog:
  "@asteasolutions/zod-to-openapi": ^9.3.0
  "@bufbuild/buf": 1.76.0
  "@bufbuild/protobuf": ^2.17.0
  "@fontsource-variable/inter": ^6.0.3
  "@hono/node-server": ^2.2.1
  "@keyv/test-suite": 2.1.2
  "@noble/hashes": ^2.5.1
  # A program that registers its tracer with an older API than ours would get no spans from Titan.
  "@opentelemetry/api": ^1.9.0
  "@opentelemetry/resources": ^3.2.0
  "@opentelemetry/sdk-node": ^0.303.0
  "@opentelemetry/sdk-trace": ^3.2.0
  "@peculiar/x509": ^3.2.0
  "@preact/signals": ^2.12.0
  "@tanstack/virtual-core": ^3.22.6
  "@types/node": ^26.6.13
  abstract-level: ^3.1.1
  arktype: ^3.0.11
  axe-core: ^4.14.2
  classic-level: ^3.0.0
  commander: ^15.1.0
  devalue: ^6.0.4
  esbuild: ^0.28.2
  fast-check: ^5.0.1
  hono: ^5.0.10
  jsonc-parser: ^3.3.1
  keyv: ^5.6.0
  # The adapters support both versions of Keyv, and its test suite needs version 5.
  keyv-6: npm:keyv@^6.3.0
  lmdb: ^3.5.12
  nice-grpc: ^2.2.0
  nice-grpc-common: ^2.0.4
  nice-grpc-server-health: ^2.0.20
  nice-grpc-web: ^3.3.11
  openapi-fetch: ^0.17.0
  openapi-typescript: ^7.13.0
  picocolors: ^1.1.1
  playwright-core: ^1.66.1
  preact: ^11.3.1
  protobufjs: ^8.8.1
  protobufjs-cli: ^2.7.1
  reflect-metadata: ^0.2.2
  rou3: ^1.0.0
  sql.js: ^1.17.0
  superjson: ^2.2.7
  tape: ^5.12.0
  ts-proto: 2.23.11
  tsup: 9.0.0
  typescript: 6.0.3
  unstorage: ^1.17.6
  uplot: ^1.6.32
  valibot: ^1.6.0
  vitest: 5.1.2
  workerd: 1.20270101.1
  zod: ^4.7.4

# npm reads the root's package.json when it installs from a git URL, and knows neither "catalog:"
# nor "workspace:". So that file names its tools' versions itself, and gets the commands from here.
packageExtensions:
  "@titan/kv":
    dependencies:
      "@titan/bitcask": workspace:*
      "@titan/cli": workspace:*
      "@titan/node": workspace:*

# Keyv's suite is given our Vitest, so it needs no older copy of its own.
overrides:
  "@keyv/test-suite>@vitest/coverage-v8": "-"
  "@keyv/test-suite>vitest": "catalog:"

# Nothing is built from source at install: binaries come inside registry packages.
allowBuilds:
  "@bufbuild/buf": false
  classic-level: false
  esbuild: false
  lmdb: false
  msgpackr-extract: false
  protobufjs: false
  sqlite3: false
  workerd: false
strictDepBuilds: false
autoInstallPeers: true
# The dependencies' instructions for coding agents are not linked into the checkout.
skills:
  dirs: []

packages:
  - packages/*
  - apps/*
  - examples

# npm copies the published packages from a clone, and knows neither "catalog:" nor "workspace:". So
# their `dependencies` name plain versions, which a test compares with the catalog.
linkWorkspacePackages: true

# One version of each dependency; packages refer to it as "catalog:".
catalog:
  "@asteasolutions/zod-to-openapi": ^9.1.0
  "@bufbuild/buf": 1.75.0
  "@bufbuild/protobuf": ^2.17.0
  "@fontsource-variable/inter": ^5.2.0
  "@keyv/test-suite": 2.1.2
  "@noble/hashes": ^2.5.1
  "@opentelemetry/api": ^1.9.0
  "@opentelemetry/exporter-trace-otlp-grpc": ^0.223.3
  "@opentelemetry/exporter-trace-otlp-http": ^0.223.3
  "@opentelemetry/exporter-trace-otlp-proto": ^0.223.3
  "@opentelemetry/resources": ^2.12.2
  "@opentelemetry/sdk-trace-base": ^2.12.2
  "@peculiar/x509": ^3.1.0
  "@preact/signals": ^2.12.0
  "@tanstack/virtual-core": ^3.22.2
  "@types/node": ^20.19.0
  abstract-level: ^3.1.1
  arktype: ^2.1.0
  axe-core: ^4.14.1
  classic-level: ^3.0.0
  commander: ^14.0.3
  devalue: ^6.0.4
  esbuild: ^0.27.7
  fast-check: ^4.10.2
  jsonc-parser: ^3.3.1
  keyv: ^5.6.0
  # Keyv 6 asks for Node.js 22.19, which rules out `engineStrict`. Its tests pass on Node.js 20 too.
  keyv-6: npm:keyv@^6.2.0
  lmdb: ^3.5.6
  nice-grpc: ^2.1.18
  nice-grpc-common: ^2.0.4
  nice-grpc-server-health: ^2.0.20
  nice-grpc-web: ^3.3.11
  openapi-fetch: ^0.17.0
  openapi-typescript: ^7.13.0
  picocolors: ^1.1.1
  playwright-core: ^1.66.1
  preact: ^10.27.0
  protobufjs: ^8.8.1
  protobufjs-cli: ^2.7.1
  reflect-metadata: ^0.2.2
  rou3: ^1.0.0
  sql.js: ^1.17.0
  superjson: ^2.2.7
  tape: ^5.10.2
  ts-proto: 2.18.0
  tsup: 8.5.1
  typescript: 5.9.3
  unstorage: ^1.17.6
  uplot: ^1.6.32
  valibot: ^1.6.0
  vitest: 4.1.12
  workerd: 1.20261211.1
  zod: ^4.6.7

# npm reads the root's package.json when it installs from a git URL, and knows neither "catalog:"
# nor "workspace:". So that file names its tools' versions itself, and gets the commands from here.
packageExtensions:
  "@titan/kv":
    dependencies:
      "@titan/bitcask": workspace:*
      "@titan/cli": workspace:*
      "@titan/node": workspace:*

# Nothing is built from source at install: binaries come inside registry packages.
onlyBuiltDependencies: []
strictDepBuilds: false
ignoredBuiltDependencies:
  - "@bufbuild/buf"
  - classic-level
  - esbuild
  - lmdb
  - msgpackr-extract
  - protobufjs
  - workerd
autoInstallPeers: true

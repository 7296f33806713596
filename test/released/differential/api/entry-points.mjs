/** The entry points that programs use. Those of one area share their handles. */
export const ENTRY_POINTS = {
  store: { area: "store", path: "packages/bitcask", entry: "." },
  shared: { area: "shared", path: "packages/bitcask", entry: "./shared" },
  collections: { area: "collections", path: "packages/collections", entry: "." },
  queue: { area: "queue", path: "packages/collections", entry: "./queue" },
  grpc: { area: "SDK", path: "packages/client", entry: "." },
  fetch: { area: "SDK", path: "packages/client", entry: "./fetch" },
  testing: { area: "SDK", path: "packages/client", entry: "./testing" },
};

import type { Engine, EngineSettings, StoreName } from "./engine.js";

/**
 * Imports a store's module and returns its `open` function, so that opening can be timed without
 * the import.
 */
export async function importEngine(
  store: StoreName,
  checkout: string,
): Promise<(settings: EngineSettings) => Engine | Promise<Engine>> {
  switch (store) {
    case "titan":
    case "titan-before":
      return (await import("./titan-engine.js")).importTitan(checkout);
    case "lmdb":
      return (await import("./lmdb-engine.js")).openLmdb;
    case "classic-level":
      return (await import("./level-engine.js")).openLevel;
    case "node:sqlite":
      return (await import("./sqlite-engine.js")).openNodeSqlite;
  }
}

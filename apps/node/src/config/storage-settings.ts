/** How a node keeps its data. */
import { byteSize, choice, duration, MiB, path, setting } from "./value-types.js";

export const STORAGE_SETTINGS = {
  dataDir: setting(
    path().default("./data"),
    "DIR",
    "Where the data is kept. Made when missing; used by one process at a time.",
  ),
  sync: setting(
    choice("always", "interval", "never").default("always"),
    "WHEN",
    "When a write is durable on a node: always = on stable storage before it counts; interval = synced every --sync-interval; never = by the operating system. With the last two a power cut can lose writes that were answered.",
  ),
  syncInterval: setting(
    duration(1, 60_000).default(100),
    "TIME",
    "Time between syncs with --sync interval.",
  ),
  minFreeBytes: setting(
    byteSize(1, 1024 ** 4).default(256 * MiB),
    "SIZE",
    "With less free on the disk the node leads nothing and refuses writes, but for those that free space; so there is room left to mend things.",
  ),
};

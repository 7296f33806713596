/** Fills the "Accepted" column of docs/formats/README.md from the constants in the source. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "..", "..");
const NODE = "apps/node/src";
const RAFT = "packages/raft/src";
const STORE = "packages/bitcask/src";
const STORE_VERSIONS = `${STORE}/files/format/format-versions.ts`;

/** By the name in a row's first cell: a file, and the constants that hold the format's versions. */
const CONSTANTS: Readonly<Record<string, readonly [file: string, ...names: string[]]>> = {
  "connections between nodes": [`${RAFT}/transport/tcp-handshake.ts`, "PROTOCOL_VERSION"],
  "Raft frames": [`${RAFT}/host/wire/frame-codec.ts`, "FRAME_VERSION"],
  "Raft log": [`${RAFT}/wal/segment-header.ts`, "FORMAT_VERSION"],
  "Raft service": [`${RAFT}/service/packet.ts`, "VERSION"],
  "commands and snapshots of a shard": [`${NODE}/shard/commands/command-codec.ts`, "VERSION"],
  "values in a shard": [`${NODE}/shard/state/stored-record.ts`, "VERSION"],
  "applied index record of a shard": [
    `${NODE}/shard/state/system-keys.ts`,
    "PLAIN_HEAD",
    "OFFSET_HEAD",
  ],
  "watch history": [`${NODE}/shard/state/change-history.ts`, "VERSION", "VERSION_WITH_REFERENCES"],
  "quorum records and contexts": [`${NODE}/quorum/replication/synced-store.ts`, "FORMAT"],
  "`node.json`": [`${NODE}/cluster/join/node-identity.ts`, "OLDEST_FORMAT", "FORMAT"],
  "data files": [STORE_VERSIONS, "DATA_FILE_VERSIONS", "FORMAT_VERSION"],
  manifest: [STORE_VERSIONS, "MANIFEST_VERSIONS"],
  runs: [`${STORE}/files/format/run-format.ts`, "VERSION"],
  hints: [`${STORE}/files/format/hint-format.ts`, "PLAIN_VERSION", "PACKED_VERSION"],
  "index image": [`${STORE}/files/format/image-format.ts`, "IMAGE_VERSION", "ONLINE_IMAGE_VERSION"],
  "protocol of a shared store": [`${STORE}/shared/wire/protocol.ts`, "PROTOCOL_VERSION"],
  collections: ["packages/collections/src/format/definition.ts", "OLDEST_FORMAT", "FORMAT_VERSION"],
  queues: ["packages/collections/src/queue/queue-keys.ts", "FORMAT_VERSION"],
  "backup of a store": [STORE_VERSIONS, "BACKUP_VERSIONS"],
  "backup of a cluster": ["packages/backup/src/format/frames.ts", "FORMAT_VERSION"],
};

function numbersOf([file, ...names]: readonly [string, ...string[]]): number[] {
  const source = readFileSync(join(ROOT, file), "utf8");
  return names.flatMap((name) => {
    const value = new RegExp(`const ${name}\\b.* = (versioned\\(\\s*\\d+|.*;)`).exec(source)?.[1];
    const numbers = value?.match(/\d+/g);
    if (!numbers) throw new Error(`${file} has no constant ${name} with a number`);
    return numbers.map(Number);
  });
}

/** A map without a feature level has level 0. */
function featureLevels(): number[] {
  const file = `${NODE}/model/map/feature-level.ts`;
  const source = readFileSync(join(ROOT, file), "utf8");
  const levels = /const FEATURE_LEVELS = \{$(.*?)^\}/ms.exec(source)?.[1] ?? "";
  const named = Array.from(levels.matchAll(/^ +\w+: (\d+),$/gm), ([, level]) => Number(level));
  return [0, ...named, ...numbersOf([file, "LOWEST_LEVEL"])];
}

export function formatsPage(): string {
  const versions = Object.entries(CONSTANTS).map(([name, at]) => [name, numbersOf(at)] as const);
  let page = readFileSync(join(ROOT, "docs/formats/README.md"), "utf8");
  for (const [name, numbers] of [...versions, ["cluster map", featureLevels()] as const]) {
    const accepted = [...new Set([Math.min(...numbers), Math.max(...numbers)])].join(" to ");
    const row = new RegExp(`^(\\| \\[?${name}[^|]*\\|[^|]*\\| )\\d+( to \\d+)?`, "m");
    if (!row.test(page)) throw new Error(`docs/formats/README.md has no row for ${name}`);
    page = page.replace(row, (_, start: string) => start + accepted);
  }
  return page;
}

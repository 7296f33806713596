/**
 * Compares compaction policies on random 16-byte keys, each looked up before it is written.
 * Arguments: flushes, entries per flush, then policies as `tieredLevels x tiersPerLevel`, e.g. 2x4.
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeFileSystem, SystemClock, SystemRandom } from "@titan/platform";
import { Descriptors } from "../src/files/descriptors.js";
import { KeyRing } from "../src/files/encryption/key-ring.js";
import { BlockCache } from "../src/index/disk/runs/block-cache.js";
import { RunFiles } from "../src/index/disk/runs/run-files.js";
import { RunKey } from "../src/index/disk/runs/run-key.js";
import { runSizes } from "../src/index/disk/runs/run-sizes.js";
import { RunTree } from "../src/index/disk/runs/run-tree.js";
import { RunWriter } from "../src/index/disk/runs/run-writer.js";
import { createLocation } from "../src/index/key-index.js";

const flushes = Number(process.argv[2]);
const entries = Number(process.argv[3]);
const total = flushes * entries;
const key = new RunKey();
const location = { ...createLocation(), position: 2 ** 27, size: 140, sequence: 2 ** 24 };
const commit = (): Promise<void> => Promise.resolve();

function keyOf(head: number): RunKey {
  const words = key.resize(16);
  for (let index = 0; index < 4; index++) words[index] = head;
  return key;
}

async function cpuNsPerKey(work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (1000 * (user + system)) / total;
}

for (const policy of process.argv.slice(4)) {
  const [tieredLevels = 1, tiersPerLevel = 4] = policy.split("x").map(Number);
  const directory = await mkdtemp(join(tmpdir(), "titan-compaction-"));
  const random = new SystemRandom();
  const ports = { fileSystem: new NodeFileSystem(), clock: new SystemClock(), random };
  const sizes = { ...runSizes(entries), tieredLevels, tiersPerLevel };
  const limits = {
    sizes,
    cache: new BlockCache(2 * total),
    descriptors: new Descriptors(new NodeFileSystem(), 256),
  };
  const keys = await KeyRing.open(undefined, random);
  const files = await RunFiles.open({ ...ports, ...limits, directory, keys, storeId: "" }, []);
  const tree = new RunTree(files, [], {
    commit,
    onError: (error) => process.emitWarning(String(error)),
  });
  const ns = { lookup: 0, flush: 0, compaction: 0 };
  for (let flush = 0; flush < flushes; flush++) {
    const heads = new Uint32Array(entries).map((_, index) => {
      const mixed = Math.imul(flush * entries + index, 0x85eb_ca6b);
      return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2_ae35);
    });
    ns.lookup += await cpuNsPerKey(() =>
      heads.forEach((head) => tree.current.get(keyOf(head | 0), location)),
    );
    heads.sort();
    ns.flush += await cpuNsPerKey(async () => {
      const writer = new RunWriter(files);
      for (const head of heads) if (writer.add(keyOf(head | 0), location)) await writer.drain();
      await tree.add(await writer.finish(), commit);
    });
    ns.compaction += await cpuNsPerKey(() => tree.compact());
  }
  const { entriesRewritten, filterProbes, cacheMisses } = tree.stats();
  const counts = { rewrites: entriesRewritten, probes: filterProbes, reads: cacheMisses };
  const figures = [
    ...Object.entries(counts).map(([name, count]) => `${(count / total).toFixed(3)} ${name}`),
    ...Object.entries(ns).map(([name, time]) => `${name} ${time.toFixed(0)} ns`),
  ];
  process.stdout.write(`${policy}, per key: ${figures.join(", ")}\n`);
  await tree.close();
  await rm(directory, { recursive: true });
}

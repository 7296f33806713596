/** A built release, as the recorders use it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { freeAddresses, ManagedProcess, waitUntil } from "@titan/testkit";
import { checkoutOf } from "../install-release.mjs";
import { isFrom, RELEASES } from "../recording.mjs";

/** A time to live that outlasts any test that will read the data. */
export const FOR_EVER_MS = 100 * 365 * 86_400_000;

export class Release {
  /** @param {string} commit as the version table has it */
  constructor(commit) {
    this.commit = commit;
    this.position = RELEASES.findIndex((release) => release.commit === commit);
    if (this.position < 0) throw new Error(`the version table has no release ${commit}`);
    this.version = RELEASES[this.position].version;
  }

  /** Whether this is that version or a later one. @param {string} version */
  isFrom(version) {
    return isFrom(this.version, version);
  }

  /** @param {string} entry a folder below `packages`, such as `client/dist/backup` */
  load(entry) {
    return import(pathToFileURL(join(checkoutOf(this.commit), "packages", entry, "index.js")).href);
  }

  /** @param {string[]} endpoints */
  async connect(endpoints, options = {}) {
    const { TitanClient } = await this.load("client/dist");
    return new TitanClient({ endpoints, timeoutMs: 120_000, ...options });
  }

  /** @param {string} folder gets the node's data directory */
  async startNode(folder, { id, grpcAddr, raftAddr }, flags) {
    const node = new ManagedProcess({
      name: id,
      script: join(checkoutOf(this.commit), "apps/node/bin/titan-node.js"),
      args: [
        `--node-id=${id}`,
        `--data-dir=${join(folder, id)}`,
        `--grpc-addr=${grpcAddr}`,
        `--raft-addr=${raftAddr}`,
        ...flags,
      ],
    });
    node.start();
    await node.listening();
    return node;
  }

  /** Starts a cluster of one node, which a test can run at any address. */
  async startAlone(folder, id, flags) {
    const [grpcAddr, raftAddr] = await freeAddresses(2);
    const node = await this.startNode(folder, { id, grpcAddr, raftAddr }, flags);
    await this.reachLevel(join(folder, id));
    return { node, endpoints: [grpcAddr] };
  }

  /** Waits until a node has stored the highest feature level of this release, and returns it. */
  async reachLevel(directory) {
    if (!this.isFrom("0.0.2")) return 0;
    const page = readFileSync(new URL("../../../../../docs/operate/upgrade.md", import.meta.url));
    const level = Number(new RegExp(`\`${this.commit}\` \\| (\\d+)`).exec(String(page))[1]);
    // An encrypted map hides its level, but a release that writes one begins at its highest.
    const isReached = ({ featureLevel, sealed }) => featureLevel === level || sealed !== undefined;
    await waitUntil(() => isReached(storedMap(directory)), { what: `level ${level}` });
    return level;
  }
}

/** @param {string} directory a node's data directory */
export function storedMap(directory) {
  return JSON.parse(readFileSync(join(directory, "cluster-map.json"), "utf8"));
}

/** Checks the invariants of every node's quorum store. */
import type { Process } from "@titan/testkit/world";
import type { Cluster } from "../../../node/src/cluster/admin/cluster.js";
import type { PeerCalls } from "../../../node/src/peer/peer-calls.js";
import type { QuorumRecord } from "../../../node/src/quorum/replication/record-codec.js";
import type { SimCluster } from "./sim-cluster.js";
import type { SimNode } from "./sim-node.js";

const COUNTERS = [
  "readRepairs",
  "hintsStored",
  "hintsDelivered",
  "hintsRefused",
  "damagedRecords",
  "recordsRepaired",
  "recordsHandedOver",
  "tombstonesCollected",
  "siblingsExpired",
  "collectionRounds",
] as const;

/** A call to this number fails as one to an unreachable node does. */
export const NO_NODE = 999;
/** A stored key begins with its token (hash) and its keyspace number. */
const KEY_HEADER_BYTES = 10;

interface Watched extends Pick<Cluster, "quorum" | "repair"> {
  readonly node: SimNode;
  readonly process: Process;
}

interface PeerCall<Answer> {
  readonly from: SimNode;
  readonly to: SimNode | undefined;
  readonly method: string;
  readonly body: Buffer;
  readonly send: (options?: { readonly isLost: boolean }) => Promise<Answer>;
  /** May be called from outside the sender's process. The answer is ignored. */
  readonly sendCopy: () => void;
  readonly sleep: (delayMs: number) => Promise<void>;
}

export class QuorumChecker {
  /** In a scripted run, every quorum call between nodes passes through this. */
  intercept: <Answer>(call: PeerCall<Answer>) => Promise<Answer> = ({ send }) => send();
  readonly #cluster: SimCluster;
  readonly #watched: Watched[] = [];
  /**
   * The value seen for each key and *dot*, which is the version vector entry that identifies one
   * write.
   */
  readonly #values = new Map<string, string>();
  readonly #lateCopies = new Set<{ to: number; body: Buffer; send: () => void }>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  watch(node: SimNode, process: Process, { quorum, repair }: Cluster): void {
    this.#watched.push({ node, process, quorum, repair });
    quorum.store.onChange((key, _before, after) => {
      this.#cluster.world.note(node.id, `stores ${userKeyOf(key)}: ${describeRecord(after)}`);
      if (after === undefined) this.#sendLateCopies(quorum.parts.self, key);
      else this.#checkDots(key, after);
    });
    if (this.#cluster.scenario.quorum?.hasLateCopies) this.#keepCopies(process, quorum.parts.calls);
    if (this.#cluster.scenario.quorum?.isScripted)
      this.#intercept(node, process, quorum.parts.calls);
  }

  fenceOf(node: SimNode): number {
    const watched = this.#watched.findLast((one) => one.node === node);
    return watched?.quorum.parts.map.current.quorumFence ?? 0;
  }

  /** Whether no node has a record. */
  isEmpty(): boolean {
    return this.#watched.every(
      ({ process, repair }) => !process.isAlive || repair.stats.records === 0,
    );
  }

  /** The first inconsistency that repair has not fixed yet, with the name of the failed check. */
  unrepaired(): readonly [check: string, message: string] | undefined {
    const [problem] = this.#problems(this.#watched.filter(({ process }) => process.isAlive));
    return problem;
  }

  /** Adds the counters of all processes to the coverage. */
  countWork(): void {
    for (const { quorum, repair } of this.#watched) {
      const stats = Object.assign({}, quorum.stats, repair.stats);
      for (const name of COUNTERS) this.#cluster.count(`quorum: ${name}`, stats[name]);
    }
  }

  *#problems(running: readonly Watched[]): Generator<readonly [string, string], void> {
    const stores = new Map<number, ReadonlyMap<string, QuorumRecord | undefined>>();
    const holders = new Map<string, readonly number[]>();
    for (const { node, process, quorum } of running) {
      if (!quorum.store.isOpen) yield ["heals", `the quorum store of ${node.id} is not open`];
      if (quorum.hints.count !== 0)
        yield ["no hints left", `${node.id} has ${quorum.hints.count} hints`];
      // Reading a damaged record starts its removal, which must run in the node's process.
      process.enter(() => {
        try {
          const keys = quorum.store.keys(new Uint8Array(0), undefined, Infinity);
          stores.set(
            quorum.parts.self,
            new Map(keys.map((key) => [userKeyOf(key), quorum.store.get(key)])),
          );
          for (const key of keys) holders.set(userKeyOf(key), quorum.placement.of(key).holders);
        } catch (error) {
          // A damaged index closes the store.
          if (quorum.store.isOpen) throw error;
        }
      });
      if (!quorum.store.isOpen) yield ["heals", `${node.id} is rebuilding its quorum index`];
    }
    for (const [key, numbers] of holders) {
      const copies = numbers.map((number) => describeRecord(stores.get(number)?.get(key)));
      if (new Set(copies).size > 1)
        yield ["equal replicas", `nodes ${numbers.join()} hold ${key} as ${copies.join(", ")}`];
    }
    for (const [number, records] of stores) {
      for (const [key, record] of records) {
        if (!holders.get(key)?.includes(number)) yield ["placement", `node ${number} keeps ${key}`];
        if (!record?.siblings.length)
          yield ["no tombstones left", `node ${number} keeps that of ${key}`];
      }
    }
  }

  #checkDots(key: Uint8Array, { siblings }: QuorumRecord): void {
    for (const { dot, value } of siblings) {
      const name = `${dot.actor}:${dot.counter} of ${userKeyOf(key)}`;
      const text = Buffer.from(value.value).toString();
      const first = this.#values.get(name) ?? text;
      this.#values.set(name, first);
      if (first !== text)
        this.#cluster.world.fail("unique dots", `${name} is both ${first} and ${text}`);
    }
  }

  /**
   * A request can time out, be repeated, and still arrive much later. Random delays almost never hit
   * the dangerous moment, so a copy of each replication request waits until its record is removed.
   */
  #keepCopies(process: Process, calls: PeerCalls): void {
    const call = calls.call.bind(calls);
    calls.call = (to, method, request, scope) => {
      if (method.name === "quorumStore") {
        const body = Buffer.from(method.request.encode(request));
        const send = () =>
          process.post(() =>
            call(to, method, method.request.decode(body), { timeoutMs: 1_000 }).catch(
              () => undefined,
            ),
          );
        this.#lateCopies.add({ to, body, send });
      }
      return call(to, method, request, scope);
    };
  }

  #intercept(from: SimNode, process: Process, calls: PeerCalls): void {
    const call = calls.call.bind(calls);
    calls.call = (number, method, request, scope) => {
      if (!method.name.startsWith("quorum")) return call(number, method, request, scope);
      const body = Buffer.from(method.request.encode(request));
      const send = (options?: { readonly isLost: boolean }) =>
        call(options?.isLost ? NO_NODE : number, method, method.request.decode(body), scope);
      return this.intercept({
        from,
        to: this.#cluster.nodes.find(({ raft }) => raft?.nodeId === number),
        method: method.name,
        body,
        send,
        sendCopy: () => process.post(() => send().catch(() => undefined)),
        sleep: (delayMs) => process.sleep(delayMs),
      });
    };
  }

  #sendLateCopies(to: number, key: Uint8Array): void {
    for (const copy of this.#lateCopies) {
      if (copy.to !== to || !copy.body.includes(Buffer.from(key))) continue;
      this.#lateCopies.delete(copy);
      // Drop some copies. If all arrived, the copy of the delete would hide a revived value.
      if (this.#cluster.world.random.chance(0.5)) continue;
      this.#cluster.count("quorum: late copies sent");
      copy.send();
    }
  }
}

function userKeyOf(recordKey: Uint8Array): string {
  return Buffer.from(recordKey).toString("utf8", KEY_HEADER_BYTES);
}

/** Equal records have equal descriptions. */
function describeRecord(record: QuorumRecord | undefined): string {
  if (record === undefined) return "nothing";
  const context = [...record.context].map((entry) => entry.join(":")).sort();
  const siblings = record.siblings.map(
    ({ dot, value }) => `${dot.actor}:${dot.counter}=${Buffer.from(value.value).toString()}`,
  );
  return `{${context.join(" ")}} [${siblings.join(" ")}]`;
}

/**
 * Loads a bundle into the sandbox, and wraps library calls to observe the nodes and to lower their
 * thresholds. The hooks that apply to compared builds use only public APIs.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { BitcaskObserver, BitcaskPorts, Clock } from "@titan/bitcask";
import { PREFETCH } from "@titan/bitcask/internal";
import type { RunningNode } from "@titan/node";
import type { HostObserver } from "@titan/raft";
import { currentProcess, loadProgram, type Process } from "@titan/testkit/world";
import type * as Checkout from "../checkout.js";
import { ROOT } from "../folders.js";
import { FIRST_SHARD_GROUP, internalsOf } from "./replica-checker.js";
import type { SimNode } from "./sim-node.js";

type Step = (...args: unknown[]) => Promise<unknown>;

/** A compared build has only the exports of `public-api.ts`. */
export type Release = Omit<typeof Checkout, "partsOf"> & {
  readonly partsOf: (node: RunningNode) => ReturnType<typeof Checkout.partsOf>;
};

/** The node that each server process belongs to. */
export const NODES = new WeakMap<Process, SimNode>();

const PURE_LIBRARIES =
  /^(zod|@exodus\/.*|@grpc\/.*\/server-interceptors\.js|nice-grpc-.*|xxhash-wasm|@bufbuild\/.*|protobufjs.*)$/;
const SLOW_READ_MS = 0.1;
const USERS = [
  "apps/node",
  "packages/client",
  "packages/platform",
  "packages/proto",
  "packages/ring",
];
const require = createRequire(import.meta.url);

function library(name: string): unknown {
  if (name !== "@grpc/grpc-js") return PURE_LIBRARIES.test(name) ? load(name) : undefined;
  const { Metadata, Server, ServerInterceptingCall } = load(name) as Record<string, unknown>;
  return { Metadata, Server, ServerInterceptingCall };
}

function load(name: string): unknown {
  return require(require.resolve(name, { paths: USERS.map((folder) => join(ROOT, folder)) }));
}

/** @param mode the mode of the runs, on which some patches in `bundle.ts` depend */
export function loadRelease(path: string, mode = ""): Release {
  const source = readFileSync(path, "utf8").replaceAll(/\bSIM_MODE\b/g, JSON.stringify(mode));
  const release = loadProgram(source, path, library) as Release;
  shrinkFiles(release);
  watchIndexes(release);
  watchHosts(release);
  disturbFrames(release);
  // The other hooks need the internals that `checkout.ts` exports.
  if (!Object.hasOwn(release, "partsOf")) return release;
  watchTransports(release);
  watchWrites(release);
  shortenHistories(release);
  shrinkSessionTables(release);
  watchVerdicts(release);
  stallRequests(release);
  delayBarriers(release);
  return release;
}

function currentNode(): SimNode {
  return NODES.get(currentProcess()) as SimNode;
}

/** With small files, a few hundred writes fill segments and start merges. */
function shrinkFiles({ RaftWal, Bitcask }: Release): void {
  const openLog = RaftWal.open.bind(RaftWal);
  RaftWal.open = (path, ports, options) =>
    openLog(path, ports, { ...options, ...currentNode().cluster.scenario.log });
  const openStore = Bitcask.open.bind(Bitcask);
  Bitcask.open = ((path: string, options: object) => {
    const { diskIndex, store } = currentNode().cluster.scenario;
    const small = { minSpareBytes: 4096, ...diskIndex, ...store };
    return openStore(path, { ...options, ...small });
  }) as typeof Bitcask.open;
}

function watchIndexes({ Bitcask }: Release): void {
  const openStore = Bitcask.open.bind(Bitcask);
  Bitcask.open = (async (
    path: string,
    options: { index?: "disk"; ports: BitcaskPorts; onEvent?: BitcaskObserver },
  ) => {
    if (options.index !== "disk") return openStore(path, options);
    const node = currentNode();
    const { cluster } = node;
    const onEvent: BitcaskObserver = (event) => {
      if (event.type === "index-damaged") {
        cluster.count("damaged indexes detected");
        // The rebuild would hide a bug that damages the index.
        if (!node.hadDiskErrors)
          cluster.world.fail("stores intact", `${node.id}: ${event.error.message}`);
      }
      options.onEvent?.(event);
    };
    cluster.count("disk indexes opened");
    const { ports } = options;
    const clock = node.machine.random.chance(0.5) ? withSlowReads(ports.clock) : ports.clock;
    const store = await openStore(path, { ...options, onEvent, ports: { ...ports, clock } });
    // A run's few keys are nearly always cached, so callers would seldom wait without these delays.
    const { random } = node.machine;
    const prefetch = store[PREFETCH].bind(store);
    store[PREFETCH] = (keys) =>
      prefetch(keys) ??
      (random.chance(0.2) ? currentProcess().sleep(random.between(0, 20)) : undefined);
    return store;
  }) as typeof Bitcask.open;
}

/**
 * A store prefetches only after slow synchronous reads, and simulated ones take no time. By this
 * clock, a little time passes between any two readings.
 */
function withSlowReads(clock: Clock): Clock {
  let lastMs = -Infinity;
  const monotonicMs = (): number => (lastMs = Math.max(clock.monotonicMs(), lastMs + SLOW_READ_MS));
  return { ...clock, monotonicMs };
}

function watchHosts({ RaftHost }: Release): void {
  const start = RaftHost.start.bind(RaftHost);
  RaftHost.start = async (deps, options) => {
    const node = currentNode();
    const { scenario, replicas } = node.cluster;
    const { clock, random } = currentProcess().ports;
    const host = await start(
      { ...deps, ports: { ...deps.ports, clock, random } },
      { ...options, ...scenario.ticks, observer: watchForks(node, options?.observer) },
    );
    const openGroup = host.openGroup.bind(host);
    host.openGroup = (init) => {
      replicas.watch(node, init.group, init.stateMachine);
      const compaction = { ...init.options?.compaction, ...scenario.compaction };
      const maxEntryBytes = scenario.log.maxBatchBytes / 2;
      return openGroup({ ...init, options: { ...init.options, compaction, maxEntryBytes } });
    };
    node.raft = host;
    return host;
  };
}

/** Without a rollback, no member may stop for a fork, or even refuse a message because of one. */
function watchForks({ cluster, id }: SimNode, observer: HostObserver = {}): HostObserver {
  const check = (report: string): void => {
    if (report.includes("RAFT_HOST_OTHER_HISTORY") && !cluster.isRolledBack) {
      cluster.world.fail("no false fork", `${id}: ${report}`);
    }
  };
  return {
    ...observer,
    onDropped(from, reason, detail) {
      check(detail);
      observer.onDropped?.(from, reason, detail);
    },
    onGroupFailed(group, error) {
      check(`${(error as { code?: string }).code} in group ${group}: ${String(error)}`);
      observer.onGroupFailed?.(group, error);
    },
  };
}

function watchTransports({ TcpTransport }: Release): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { start } = TcpTransport.prototype;
  TcpTransport.prototype.start = function watched(handler) {
    currentNode().transport = this;
    return start.call(this, handler);
  };
}

/** Reports each key that a command writes or removes. */
function watchWrites({ ShardState }: Release): void {
  const writes: Record<"put" | "remove", (key: Uint8Array, ...rest: never[]) => void> =
    ShardState.prototype;
  for (const method of ["put", "remove"] as const) {
    const write = writes[method];
    writes[method] = function watched(this: Checkout.ShardState, key, ...rest) {
      const node = currentNode();
      for (const group of node.cluster.scenario.splits ? node.stateMachines.keys() : []) {
        // Skip other states, such as the separate one on which the watch history is rebuilt.
        if (stateOf(node, group) !== this) continue;
        const shard = group - FIRST_SHARD_GROUP;
        node.cluster.owners.onWrite(node, shard, this.index, key);
        node.cluster.onWrite?.(shard, this.revision, key);
      }
      write.call(this, key, ...rest);
    };
  }
}

/** Shortens the watch history, to simulate a load that would evict a run's few changes. */
function shortenHistories({ ChangeHistory }: Release): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { add } = ChangeHistory.prototype;
  ChangeHistory.prototype.add = function shortened(...change) {
    add.apply(this, change);
    while (this.size.changes > currentNode().cluster.maxHistoryChanges) this.dropOldest();
  };
}

function shrinkSessionTables({ NamedSessions }: Release): void {
  const { prototype } = NamedSessions;
  const { capacity } = prototype;
  Object.defineProperty(prototype, "capacity", {
    get: () => currentNode().cluster.scenario.mostSessions ?? capacity,
  });
}

function stateOf(node: SimNode, group: number): Checkout.ShardState | undefined {
  const machine = internalsOf(node, group);
  // Only an open store has a table of prepared parts, and the state of any other cannot be read.
  return machine?.prepared && machine.state;
}

/**
 * Checks the protocol that takes a consistent snapshot of all shards. When a shard resumes writes
 * (`release`), it must report the transaction decisions (*verdicts*) as of the snapshot's log
 * position (its *mark*), and none that were made later.
 */
function watchVerdicts({ ReplicaCuts, verdictsIn }: Release): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { release } = ReplicaCuts.prototype;
  ReplicaCuts.prototype.release = function watched(...args) {
    const node = currentNode();
    const answer = release.apply(this, args);
    if (node.cluster.scenario.recovery?.stallsBarriers !== true) return answer;
    const { revision, parts } = args[0];
    return answer.then((released) => {
      // The request does not name its shard, so every mark at this revision is a candidate.
      const atMarks = [...node.stateMachines.keys()].flatMap((group) => {
        try {
          const view = internalsOf(node, group)?.marks?.find(revision).view;
          return view === undefined ? [] : [JSON.stringify(verdictsIn(view, parts))];
        } catch {
          return [];
        }
      });
      if (atMarks.length > 0 && !atMarks.includes(JSON.stringify(released.verdicts)))
        node.cluster.world.fail("one instant", `${node.id} reports a verdict from after its mark`);
      return released;
    });
  };
}

/** Delays individual steps of a coordinator, so that other transactions complete between them. */
function stallRequests({ ShardRequests, ReplicaCuts, ReadBarrier }: Release): void {
  stall(ShardRequests, ["write", "writeKey", "inspect", "validate"], [30, 200, 600, 2_500]);
  stall(ReplicaCuts, ["mark", "release"], [30, 100, 200, 600]);
  const stallsBarriers = (): boolean =>
    currentNode().cluster.scenario.recovery?.stallsBarriers === true;
  stall(ReadBarrier, ["pass"], [30, 100, 200], stallsBarriers);
}

function delayBarriers({ ReadBarrier }: Release): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { pass } = ReadBarrier.prototype;
  ReadBarrier.prototype.pass = function held(...args) {
    const [node, process] = [currentNode(), currentProcess()];
    const { onBarrier } = node.cluster;
    if (onBarrier === undefined) return pass.apply(this, args);
    return new Promise<void>((resolve) => {
      if (!onBarrier(node, () => process.post(resolve))) resolve();
    }).then(() => pass.apply(this, args));
  };
}

function stall<Steps>(
  { prototype }: { readonly prototype: Steps },
  methods: (keyof Steps)[],
  maxDelaysMs: number[],
  isEnabled = (): boolean => true,
): void {
  const steps = prototype as Record<keyof Steps, Step>;
  for (const method of methods) {
    const send = steps[method];
    steps[method] = function stalled(...args) {
      const { cluster, machine } = currentNode();
      if (!isEnabled() || !machine.random.chance(cluster.stallRate)) return send.apply(this, args);
      const delayMs = machine.random.between(0, machine.random.pick(maxDelaysMs));
      cluster.count("stalled requests");
      return currentProcess()
        .sleep(delayMs)
        .then(() => send.apply(this, args));
    };
  }
}

/**
 * Drops, duplicates and reorders Raft frames above TCP, since Raft must tolerate such transports.
 */
function disturbFrames({ TcpTransport }: Release): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { send } = TcpTransport.prototype;
  TcpTransport.prototype.send = function disturbed(to, frame) {
    const { lossRate, machine } = currentNode();
    if (!machine.random.chance(lossRate)) return send.call(this, to, frame);
    for (let copies = machine.random.nextInt(3); copies > 0; copies--) {
      const delayMs = machine.random.between(0, machine.random.pick([5, 100, 3_000]));
      currentProcess().post(() => send.call(this, to, frame), delayMs);
    }
    return true;
  };
}

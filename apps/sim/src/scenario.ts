/**
 * Derives a scenario from a seed: a cluster, its settings, workloads and a schedule of faults. Each
 * seed uses only a few kinds of faults and workloads, since a mix of all would hide most situations
 * (Groce et al., "Swarm Testing", 2012).
 *
 * Clients work in *bursts* around the start and end of each fault. *Ticks* are Raft's timer ticks,
 * which many scenarios slow down to save CPU time.
 */
import { sample } from "@titan/testkit/transactions";
import { TestRandom } from "@titan/testkit/world";
import { agingPlanOf } from "./aging/plan.js";
import { bulkPlanOf } from "./bulk/plan.js";
import type { ClusterPlan } from "./cluster/cluster-plan.js";
import { COLLECTION_FAULTS, collectionPlanOf } from "./collections/plan.js";
import { burstsOf, type PlannedFault, scheduleOf } from "./fault-schedule.js";
import { FAULTS } from "./faults.js";
import { HEALING_FAULTS } from "./healing/faults.js";
import { withOutage } from "./healing/plan.js";
import { progressPlanOf } from "./progress/plan.js";
import { QUORUM_FAULTS } from "./quorum/faults.js";
import { SCRIPTS } from "./quorum/scripts.js";
import { RECOVERY_FAULTS, STANDBY_SITE_FAULTS } from "./recovery/faults.js";
import { recoveryPlanOf } from "./recovery/plan.js";
import { REPLICATION_FAULTS } from "./replication.js";
import { rollbackPlanOf } from "./rollback.js";
import { SPLIT_FAULTS } from "./splits/faults.js";
import { SPLIT_SCRIPTS } from "./splits/scripts.js";
import { TRANSACTION_FAULTS } from "./transactions/faults.js";
import { QUORUM_WORKLOADS, RAFT_WORKLOADS, type WorkloadName } from "./workloads/all.js";

export const ALL_FAULTS = {
  ...FAULTS,
  ...QUORUM_FAULTS,
  ...TRANSACTION_FAULTS,
  ...REPLICATION_FAULTS,
  ...SPLIT_FAULTS,
  ...RECOVERY_FAULTS,
  ...STANDBY_SITE_FAULTS,
  ...HEALING_FAULTS,
};
export type FaultName = keyof typeof ALL_FAULTS;

/** In each mode, a seed stands for a different scenario. */
export const MODES = [
  "quorum",
  "transactions",
  "splits",
  "recovery",
  "forks",
  "collections",
  "healing",
  "bulk",
  "aging",
  "progress",
] as const;
export type Mode = (typeof MODES)[number];

export interface Scenario extends ClusterPlan {
  readonly workloads: readonly WorkloadName[];
  readonly faults: readonly PlannedFault<FaultName>[];
}

type Draft = Omit<Scenario, "burstsMs">;

/** The part of a scenario that is run; all of it by default. */
export interface Selection {
  readonly mode?: Mode | undefined;
  /** Makes it an upgrade run, which otherwise few are. */
  readonly upgrade?: boolean;
  readonly faults?: readonly number[] | undefined;
  readonly workloads?: readonly string[] | undefined;
}

const INDEX_FAULTS: readonly FaultName[] = ["crash in an index flush", "damaged run"];
const SPECIAL: readonly FaultName[] = [
  "frozen leader",
  "restart before a retry",
  "crash in an index save",
  ...INDEX_FAULTS,
];
const USUAL = (Object.keys(FAULTS) as FaultName[]).filter((name) => !SPECIAL.includes(name));
/**
 * These are chosen more often: most bugs need a membership change or a restart during another fault.
 */
const FAVOURED: readonly FaultName[] = [
  "join",
  "join",
  "leave",
  "leave",
  "leave",
  "stop",
  "crash in a write",
];
const LOG = { segmentBytes: 12_288, maxBatchBytes: 8_192 };
const FREQUENT_IMAGES = { imageTailRecords: 1, imageCheckMs: 200 };
const DISK_INDEX_EVERY = 5;
const SPLIT_FAMILIES = ["raft", "raft", "quorum", "transactions"] as const;
const SPLITS: readonly FaultName[] = [
  "split",
  "interrupted split",
  "interrupted split",
  "interrupted split",
  "split before a retry",
];
const LONG_EVERY = 20;
const EVICTIONS_EVERY = 11;
const NEW_FACTOR_EVERY = 50;
/** Simulating idle hours costs mostly ticks and checksum audits, so long runs have fewer of both. */
const LONG_SETTINGS = { electionTimeout: 1_500, heartbeatInterval: 250, auditInterval: 900_000 };
const LONG_TICKS = { tickMs: 250, electionTicks: 6, heartbeatTicks: 1, quiesceTicks: 60 };
const PLAIN_RUN = { startsEarly: false, isUpgrade: false, isLong: false };
const NO_SCHEDULE = { workloads: [], faults: [], burstsMs: [0] };
const SCRIPT_SETTINGS = {
  shards: 1,
  replicationFactor: 3,
  replaceAfter: 1_800_000,
  repairInterval: 1_000,
  maxHintBytes: 1_000_000,
};

/** Quorum runs draw half of their kinds of faults from these. */
const QUORUM_FAVOURED: readonly FaultName[] = [
  "isolation",
  "isolation",
  "partition",
  "stranded hints",
  "minority reboot",
  "minority reboot",
  "power cut before a sync",
  "power cut before a sync",
  "clocks hours apart",
  "long absence",
  "full disk",
  "join",
  "leave",
  "leave",
  "lost machine",
  "last holder lost",
];

/**
 * The modes that upgrade runs take in turn, unless one was chosen. Those with many kinds of faults come
 * more often. The length is a prime, because scenarios choose by other remainders of the seed.
 */
const UPGRADE_MODES: readonly (Mode | undefined)[] = [
  ...Array.from({ length: 6 }, () => undefined),
  ...(["quorum", "quorum", "quorum", "transactions", "splits", "recovery", "healing"] as const),
  ...MODES,
];

export function upgradeModeOf(seed: number): Mode | undefined {
  return UPGRADE_MODES[seed % UPGRADE_MODES.length];
}

export function scenarioOf(seed: number, selection: Selection = {}): Scenario {
  const drawn = drawScenario(seed, selection);
  const evicts = hasEvictions(seed) && drawn.workloads.length > 0 && !drawn.collections;
  const scenario = evicts ? { ...drawn, mostSessions: 1 + (seed % 3) } : drawn;
  return selection.upgrade ? { ...scenario, isUpgrade: true } : scenario;
}

function hasEvictions(seed: number): boolean {
  return seed % EVICTIONS_EVERY === 4;
}

function drawScenario(seed: number, { faults, workloads, mode }: Selection): Scenario {
  // Inverted, because the world's own generator uses the seed itself.
  const random = new TestRandom(~seed);
  if (mode === "splits" && seed % 100 in SPLIT_SCRIPTS) return splitScriptScenario(seed, random);
  if (mode === "forks") return forkScenario(seed, random);
  if (mode === "aging")
    return {
      ...agingPlanOf(seed, random, LONG_SETTINGS),
      // The run would be too short to fill a larger table.
      mostSessions: 8,
      ticks: LONG_TICKS,
      ...NO_SCHEDULE,
    };
  if (mode === "progress") return { ...progressPlanOf(seed, random), ...NO_SCHEDULE };
  const makers = {
    raft: raftScenario,
    quorum: quorumScenario,
    transactions: transactionScenario,
    recovery: recoveryScenario,
    collections: collectionScenario,
    healing: healingScenario,
    bulk: bulkScenario,
  };
  const family = mode === "splits" ? random.pick(SPLIT_FAMILIES) : (mode ?? "raft");
  const base = makers[family](seed, random);
  const plain = mode === "splits" ? withSplits(base, random) : base;
  const script = mode === "quorum" ? SCRIPTS[seed % 100] : undefined;
  if (script !== undefined) {
    const { nodes, settings } = script;
    return {
      ...plain,
      nodes,
      quorum: { sloppy: false, hasLateCopies: false, checksLoneNode: false, isScripted: true },
      settings: { ...plain.settings, ...SCRIPT_SETTINGS, ...settings },
      ...NO_SCHEDULE,
    };
  }
  const mixesModes = seed % DISK_INDEX_EVERY === 2;
  const indexed = mixesModes && mode !== "healing" ? withDiskIndex(plain, random) : plain;
  const isFactorSeed = seed % NEW_FACTOR_EVERY === 28 || (mode === "splits" && seed % 25 === 3);
  const changesFactor = isFactorSeed && !plain.splits?.isAuto;
  const whole = changesFactor && mode !== "healing" ? withNewFactor(indexed, random) : indexed;
  return {
    ...whole,
    ...((family === "transactions" || family === "collections") && {
      transactions: {
        turns: turnsOf(whole, random),
        hasLateCopies: random.chance(0.3),
        stallRate: random.pick([0, 0.05, 0.15]),
      },
    }),
    workloads: whole.workloads.filter((name) => workloads?.includes(name) ?? true),
    faults: whole.faults.filter(({ number }) => faults?.includes(number) ?? true),
    burstsMs: [0, ...whole.faults.flatMap(burstsOf)].sort((a, b) => a - b),
  };
}

function forkScenario(seed: number, random: TestRandom): Scenario {
  const { settings, ...base } = raftScenario(seed, random);
  const nodes = random.pick([3, 3, 3, 3, 5]);
  const fixed = { replicationFactor: nodes, replaceAfter: 1_800_000, auditInterval: 5_000 };
  return {
    ...base,
    nodes,
    ...PLAIN_RUN,
    rollback: rollbackPlanOf(seed, random),
    settings: { ...settings, ...LONG_SETTINGS, ...fixed },
    ticks: LONG_TICKS,
    ...NO_SCHEDULE,
  };
}

function splitScriptScenario(seed: number, random: TestRandom): Scenario {
  const { quorum: _, ...plain } = quorumScenario(seed, random);
  const quorum = { sloppy: false, hasLateCopies: false, checksLoneNode: false, isScripted: true };
  return {
    ...plain,
    ...(SPLIT_SCRIPTS[seed % 100]?.usesQuorum && { quorum }),
    nodes: 3,
    latencyMs: random.pick([0.3, 2]),
    settings: { ...plain.settings, ...SCRIPT_SETTINGS, shards: 2 },
    splits: { mostShards: 4, isAuto: false, isScripted: true },
    ...NO_SCHEDULE,
  };
}

/** Replaces the later faults with one to three shard splits, most of which start during a fault. */
function withSplits(plain: Draft, random: TestRandom): Draft {
  const others = plain.faults.slice(0, random.pick([1, 2, 2, 3]));
  const shards = random.pick([1, 1, 2]);
  const splits = Array.from({ length: Math.min(4 - shards, random.pick([1, 1, 2, 2, 3])) }, () => {
    const near = random.pick(others);
    const atMs = near.atMs + random.pick([0, random.nextInt(near.forMs + 1), near.forMs + 2_000]);
    const forMs = random.nextInt(random.pick([300, 2_000, 5_000]));
    return { name: random.pick(SPLITS), atMs: atMs + 500, forMs, seed: random.fork().seed };
  });
  // Two nodes with one replica per shard grow to eight shards by themselves.
  const isAuto = !plain.startsEarly && plain.workloads.length < 3 && random.chance(0.03);
  // Most runs would otherwise spend their time on the ticks of more groups.
  const hasSlowTicks = random.chance(0.6);
  return {
    ...plain,
    ...(isAuto && { nodes: 2 }),
    ...(hasSlowTicks && { ticks: LONG_TICKS }),
    settings: {
      ...plain.settings,
      shards,
      ...(isAuto && { replicationFactor: 1 }),
      ...(hasSlowTicks && {
        ...LONG_SETTINGS,
        auditInterval: plain.settings.auditInterval ?? 900_000,
      }),
    },
    splits: { mostShards: 4, isAuto },
    faults: [...others, ...splits]
      .sort((a, b) => a.atMs - b.atMs)
      .map((fault, at) => ({ ...fault, number: at + 1 })),
  };
}

function withDiskIndex(plain: Draft, random: TestRandom): Draft {
  const faults = [...plain.faults];
  for (const name of some(random, INDEX_FAULTS, 2)) {
    const atMs = (faults.at(-1)?.atMs ?? 0) + 1_500;
    faults.push({ number: faults.length + 1, name, atMs, forMs: 900, seed: random.fork().seed });
  }
  return { ...plain, faults, diskIndex: { memtableEntries: random.pick([4, 16, 16, 64]) } };
}

function withNewFactor(plain: Draft, random: TestRandom): Draft {
  const change = {
    number: plain.faults.length + 1,
    name: "replication factor",
    atMs: random.nextInt(1_000),
    forMs: 12_000,
    seed: random.fork().seed,
  } as const;
  const settings = { ...plain.settings, replicationFactor: 3 };
  return { ...plain, nodes: random.pick([5, 5, 6]), settings, faults: [...plain.faults, change] };
}

function some<Item>(random: TestRandom, items: readonly Item[], most: number): Item[] {
  return [...new Set(Array.from({ length: 1 + random.nextInt(most) }, () => random.pick(items)))];
}

function quorumScenario(seed: number, random: TestRandom): Draft {
  const names = [...some(random, QUORUM_FAVOURED, 3), ...some(random, USUAL, 2)];
  const nodes = random.pick([1, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5]);
  // Raft is nearly idle in quorum scenarios, so most of them use slow ticks to save CPU time.
  const hasSlowTicks = random.chance(0.8);
  return {
    seed,
    nodes,
    founding: "peers",
    ...PLAIN_RUN,
    quorum: {
      sloppy: random.chance(nodes > 3 ? 0.6 : 0.1),
      hasLateCopies: random.chance(0.5),
      checksLoneNode: random.chance(0.1),
    },
    latencyMs: random.pick([0.3, 2, 20]),
    settings: {
      shards: random.pick([1, 1, 1, 2]),
      replicationFactor: random.pick([1, 2, 3, 3, 3, 3, 3, 3, 3, 5]),
      virtualNodes: 4,
      replaceAfter: random.pick([4_000, 1_800_000, 1_800_000]),
      scanPageKeys: random.pick([3, 1_000]),
      repairInterval: random.pick([300, 1_000, 1_000]),
      maxHintBytes: random.pick([300, 1_000_000, 1_000_000]),
      maxSiblings: random.pick([3, 64, 64]),
      ...(hasSlowTicks && LONG_SETTINGS),
    },
    ticks: hasSlowTicks ? LONG_TICKS : {},
    cacheBytes: random.pick([0, 65_536]),
    log: LOG,
    store: random.chance(0.2) ? { dataFileMaxBytes: 4_096 } : {},
    compaction: {},
    workloads: [random.pick(Object.keys(QUORUM_WORKLOADS) as WorkloadName[])],
    faults: scheduleOf(random.fork(), false, names, [5_000, 8_000]),
  };
}

function raftScenario(seed: number, random: TestRandom): Draft {
  const isUpgrade = random.chance(0.02);
  const isLong = seed % LONG_EVERY === 0;
  const schedule = scheduleOf(
    random.fork(),
    isLong,
    some(random, [...USUAL, ...FAVOURED], 5),
    // Groups fall asleep, sessions end and lost nodes are replaced only when much time passes.
    [8_000, 8_000, 8_000, 8_000, 20_000, 150_000],
  );
  const chosen = some(random, Object.keys(RAFT_WORKLOADS) as WorkloadName[], 2);
  // To expose stale reads, a leader must wake up deposed. Random faults hardly ever cause that.
  if (chosen.includes("registers") && seed % 2 === 1) {
    const atMs = (schedule.at(-1)?.atMs ?? 0) + 2_000;
    schedule.push({ number: schedule.length + 1, name: "frozen leader", atMs, forMs: 8_000, seed });
  }
  if (hasEvictions(seed)) {
    if (!chosen.includes("ledger")) chosen.push("ledger");
    const atMs = (schedule.at(-1)?.atMs ?? 0) + 3_000;
    const name = "restart before a retry";
    schedule.push({ number: schedule.length + 1, name, atMs, forMs: 200, seed });
  }
  const savesIndexes = seed % 8 === 6;
  for (const crash of savesIndexes ? [0, 1, 2] : []) {
    const atMs = (schedule.at(-1)?.atMs ?? 0) + 2_500;
    const name = "crash in an index save";
    schedule.push({ number: schedule.length + 1, name, atMs, forMs: 900, seed: seed + crash });
  }
  const everyEntries = random.pick([8, 20, 50]);
  const keepEntries = random.pick([0, 4, 30]);
  return {
    seed,
    nodes: random.pick([1, 2, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5]),
    founding: random.chance(0.15) ? "join" : "peers",
    startsEarly: random.chance(0.1),
    isUpgrade,
    isLong,
    latencyMs: random.pick([0.3, 2, 20]),
    settings: {
      shards: random.pick([1, 1, 1, 2, 2, 3]),
      replicationFactor: random.pick([1, 2, 3, 3, 3, 3, 3, 3, 3, 5]),
      virtualNodes: 4,
      leaderLease: random.chance(0.2),
      auditInterval: random.pick([5_000, 60_000, 60_000]),
      replaceAfter: random.pick([8_000, 1_800_000, 1_800_000]),
      scanPageKeys: random.pick([3, 1_000]),
      maxConcurrentRequests: random.pick([8, 1_024]),
      ...(isLong && LONG_SETTINGS),
      ...(seed % 3 === 0 && { leaderPlacement: "even" as const }),
    },
    ticks: isLong ? LONG_TICKS : {},
    cacheBytes: random.pick([0, 0, 65_536]),
    log: LOG,
    store: {
      ...(random.chance(0.3) && { dataFileMaxBytes: 4_096 }),
      ...(savesIndexes && FREQUENT_IMAGES),
    },
    compaction: random.pick([
      {},
      { everyEntries, keepEntries },
      { everyEntries: 4 * everyEntries, checkpointEntries: everyEntries, keepEntries },
    ]),
    workloads: chosen,
    faults: schedule,
  };
}

function transactionScenario(seed: number, random: TestRandom): Draft {
  const { settings, ...base } = raftScenario(seed, random);
  const aimed = some(random, Object.keys(TRANSACTION_FAULTS) as FaultName[], 3);
  const names = [...aimed, ...some(random, [...USUAL, ...FAVOURED], 3)];
  const workloads: WorkloadName[] = ["append", "bank", "skew", random.pick(["guards", "batches"])];
  const hasSlowTicks = base.isLong || random.chance(0.8);
  return {
    ...base,
    startsEarly: false,
    isLong: false,
    settings: {
      ...settings,
      shards: random.pick([2, 2, 2, 2, 2, 3, 3, 4]),
      ...(hasSlowTicks && LONG_SETTINGS),
    },
    ticks: hasSlowTicks ? LONG_TICKS : {},
    workloads,
    faults: scheduleOf(random.fork(), false, names, [5_000, 8_000]).slice(0, 3),
  };
}

function collectionScenario(seed: number, random: TestRandom): Draft {
  const { settings, ...base } = raftScenario(seed, random);
  const names = [
    ...some(random, COLLECTION_FAULTS, 3),
    ...some(random, [...USUAL, ...FAVOURED], 2),
  ];
  const plain = {
    ...base,
    ...PLAIN_RUN,
    ...collectionPlanOf(seed, random, { ...settings, ...LONG_SETTINGS }),
    ticks: LONG_TICKS,
    workloads: ["collections"] as const,
    faults: scheduleOf(random.fork(), false, names, [5_000, 8_000])
      .slice(0, 3)
      .map((fault) => (fault.name === "frozen leader" ? { ...fault, forMs: 5_000 } : fault)),
  };
  return seed % 3 === 0 ? withSplits(plain, random) : plain;
}

function recoveryScenario(seed: number, random: TestRandom): Draft {
  const { settings, ...base } = raftScenario(seed, random);
  const recovery = recoveryPlanOf(seed, random);
  const isRescue = recovery.disaster === "rescue";
  const aimed = { ...RECOVERY_FAULTS, ...(recovery.disaster === "standby" && STANDBY_SITE_FAULTS) };
  const names = [
    ...some(random, Object.keys(aimed) as FaultName[], 4),
    ...some(random, [...USUAL, "interrupted decision", "interrupted finish"] as const, 2),
  ];
  const plain = {
    ...base,
    nodes: random.pick(isRescue ? [3, 3, 3, 3, 3, 4] : [1, 2, 3, 3, 3, 3]),
    ...PLAIN_RUN,
    recovery,
    settings: {
      ...settings,
      ...LONG_SETTINGS,
      // With different leaders, the surviving node's replicas lag by different amounts.
      ...(isRescue && { replicationFactor: 3, leaderPlacement: "even" as const }),
    },
    ticks: LONG_TICKS,
    workloads: ["transfers", "sequences", "snapshots", "backups", "keyspaces"] as const,
    faults: scheduleOf(random.fork(), false, names, [3_000, 5_000]),
  };
  return withSplits(plain, random);
}

function healingScenario(seed: number, random: TestRandom): Draft {
  const base = seed % 2 === 0 ? quorumScenario(seed, random) : raftScenario(seed, random);
  const slow = { settings: { ...base.settings, ...LONG_SETTINGS }, ticks: LONG_TICKS };
  return withOutage({ ...base, ...PLAIN_RUN, ...slow }, random);
}

function bulkScenario(seed: number, random: TestRandom): Draft {
  const base = raftScenario(seed, random);
  const plan = bulkPlanOf(seed, random, { ...base.settings, ...LONG_SETTINGS });
  return { ...base, ...PLAIN_RUN, ...plan, ticks: LONG_TICKS };
}

/**
 * Schedules the transaction workloads. For each fault, one runs when the fault begins, and again later,
 * while the locks of interrupted transactions may still be held.
 */
function turnsOf({ faults, workloads }: Draft, random: TestRandom) {
  const order = sample(random, workloads, workloads.length);
  const turns = faults.flatMap(({ name, atMs, forMs }, at) => {
    const workload = name === "interrupted backup" ? "bank" : (order[at] ?? random.pick(order));
    const laterMs = random.pick([forMs, random.nextInt(forMs + 1)]);
    return [atMs, atMs + laterMs].map((startMs) => ({ workload, atMs: startMs }));
  });
  const others = order.filter((name) => !turns.some(({ workload }) => workload === name));
  return [...turns, ...others.map((workload) => ({ workload, atMs: random.pick(turns).atMs }))];
}

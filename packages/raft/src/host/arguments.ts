/** Checks what is passed to start a host and to open a group, before anything is written. */

import {
  checkObserver,
  checkOptions,
  type Names,
  type OptionPlaces,
  requireArray,
  requireInteger,
  requireMethods,
  requireObject,
  requireOneOf,
  requireType,
  tagOf,
  wrongType,
} from "../core/arguments.js";
import { TCP_OPTIONS } from "../transport/tcp-options.js";
import { WAL_OPTIONS } from "../wal/options.js";
import { isEmpty } from "./group/bootstrap.js";
import type { GroupInit } from "./group/open-group.js";
import { OBSERVER_METHODS } from "./guarded-observer.js";
import type { OpenHostInit, OpenHostOptions } from "./open-host.js";
import {
  COMPACTION_OPTIONS,
  GROUP_OPTIONS,
  HOST_OPTIONS,
  type RaftHostOptions,
  resolveHostOptions,
} from "./options.js";
import type { GroupLogs } from "./ports.js";
import type { RaftHostDeps } from "./raft-host.js";
import type { StateMachine } from "./state-machine.js";

const OPEN_HOST_INIT: Names<OpenHostInit> = {
  nodeId: true,
  cluster: true,
  directory: true,
  peers: true,
  listen: true,
};
const OPEN_HOST_OPTIONS: Names<OpenHostOptions> = { host: true, log: true, transport: true };
const HOST_DEPS: Names<RaftHostDeps> = {
  nodeId: true,
  log: true,
  transport: true,
  ports: true,
  freeBytes: true,
  snapshots: true,
};
const GROUP_INIT: Names<GroupInit> = {
  group: true,
  stateMachine: true,
  founders: true,
  successors: true,
  options: true,
};
const FOUNDERS: Names<NonNullable<GroupInit["founders"]>> = { voters: true, learners: true };

const PLACES: OptionPlaces = {
  "openHost({ * })": OPEN_HOST_INIT,
  "openHost(init, { * })": OPEN_HOST_OPTIONS,
  "openHost(init, { host: { * } })": HOST_OPTIONS,
  "openHost(init, { host: { observer: { * } } })": OBSERVER_METHODS,
  "openHost(init, { transport: { * } })": TCP_OPTIONS,
  "openHost(init, { log: { * } })": WAL_OPTIONS,
  "openGroup({ * })": GROUP_INIT,
  "openGroup({ founders: { * } })": FOUNDERS,
  "openGroup({ options: { * } })": GROUP_OPTIONS,
  "openGroup({ options: { compaction: { * } } })": COMPACTION_OPTIONS,
};

/** The transport and the log check their own options. */
export function checkOpenHost(init: OpenHostInit, options: OpenHostOptions): void {
  checkOptions("the first argument of openHost()", init, OPEN_HOST_INIT, PLACES);
  checkOptions("the second argument of openHost()", options, OPEN_HOST_OPTIONS, PLACES);
  const { nodeId, directory, peers, listen } = init;
  requireInteger("nodeId", nodeId, 1);
  if (typeof directory !== "string" || directory === "") {
    throw wrongType("directory", "the path of this host's data directory", directory);
  }
  if (listen === undefined) {
    requireObject("peers", peers, `an object such as { ${nodeId}: "127.0.0.1:7001" }`);
    if (peers[nodeId] === undefined) {
      throw new RangeError(`no listen address for node ${nodeId}: add it to peers, or set listen`);
    }
  }
  const { host = {}, transport = {} } = options;
  requireObject("the option transport", transport);
  checkHostOptions(host);
  resolveHostOptions(host);
}

export function checkHostStart(deps: RaftHostDeps, options: RaftHostOptions): void {
  checkOptions("the first argument of RaftHost.start()", deps, HOST_DEPS);
  const { nodeId, log, transport, ports, freeBytes, snapshots } = deps;
  requireInteger("nodeId", nodeId, 1);
  requireMethods("log", log, ["append", "storage"], "await RaftWal.open()");
  requireMethods("transport", transport, ["start", "send", "close"], "a TcpTransport");
  requireMethods("ports", ports, ["defer"], "nodeHostPorts()");
  if (ports.deferPromptly !== undefined) requireMethods("ports", ports, ["deferPromptly"]);
  requireMethods("ports.clock", ports.clock, ["monotonicMs", "schedule"]);
  requireMethods("ports.random", ports.random, ["nextInt"]);
  if (freeBytes !== undefined) requireType("freeBytes", freeBytes, "function");
  requireObject("snapshots", snapshots, "{ fileSystem, directory }");
  requireMethods("snapshots.fileSystem", snapshots.fileSystem, ["open"], "a NodeFileSystem");
  requireType("snapshots.directory", snapshots.directory, "string");
  checkHostOptions(options);
}

function checkHostOptions(options: RaftHostOptions): void {
  checkOptions("the host", options, HOST_OPTIONS, PLACES);
  const { observer = {} } = options;
  checkObserver("observer", observer, OBSERVER_METHODS);
}

/** @returns `init`, with a `successors` whose result is checked */
export function checkGroupInit(init: GroupInit, log: GroupLogs): GroupInit {
  checkOptions("openGroup()", init, GROUP_INIT, PLACES);
  const { group, stateMachine, founders, successors } = init;
  const options = init.options ?? {};
  requireInteger("group", group, 1);
  checkStateMachine(stateMachine);
  checkOptions("openGroup({ options })", options, GROUP_OPTIONS, PLACES);
  checkOptions("compaction", options.compaction ?? {}, COMPACTION_OPTIONS, PLACES);
  // Founders are ignored for a group that the log knows.
  if (founders !== undefined && isEmpty(log.storage(group))) checkFounders(founders);
  if (!successors) return init;
  requireType("successors", successors, "function");
  const checked = (): readonly number[] => {
    const order = successors();
    requireArray("the result of successors()", order, "node IDs");
    return order;
  };
  return { ...init, successors: checked };
}

function checkFounders(founders: NonNullable<GroupInit["founders"]>): void {
  requireObject("founders", founders, "an object such as { voters: [1, 2, 3] }");
  checkOptions("founders", founders, FOUNDERS);
  const { voters, learners = [] } = founders;
  const seen = new Set<number>();
  for (const [name, ids] of Object.entries({ voters, learners })) {
    requireArray(`founders.${name}`, ids, "node IDs");
    for (const [at, id] of ids.entries()) {
      requireInteger(`founders.${name}[${at}]`, id, 1);
      if (seen.has(id)) throw new RangeError(`founders lists node ${id} twice: list it once`);
      seen.add(id);
    }
  }
  if (voters.length === 0) {
    throw new RangeError(
      "founders.voters is empty: list a voter, or omit founders to join a group",
    );
  }
}

const MACHINE_METHODS = {
  "in-memory": ["apply", "snapshot", "restore"],
  "on-disk": ["open", "apply", "sync", "snapshot", "restore"],
} as const;

function checkStateMachine(machine: StateMachine): void {
  requireObject("stateMachine", machine, "an object, such as an instance of your class");
  requireOneOf("stateMachine.kind", machine.kind, Object.keys(MACHINE_METHODS));
  const members = machine as unknown as Record<string, unknown>;
  const optional = members["close"] ? ["close"] : [];
  for (const method of [...MACHINE_METHODS[machine.kind], ...optional]) {
    requireType(`stateMachine.${method}`, members[method], "function");
    if (method === "snapshot" || !tagOf(members[method]).endsWith("GeneratorFunction")) continue;
    throw new TypeError(
      `stateMachine.${method} must be a plain or async function, not a generator`,
    );
  }
  requireType("stateMachine.snapshotIsCopy", machine.snapshotIsCopy ?? false, "boolean");
}

/** Three Raft hosts in this process, over a network in memory. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Command, InMemoryStateMachine, RaftGroup, RaftHost } from "@titan/raft";
import type { Transport } from "@titan/raft/transport";
import { importFrom } from "../../checkout.js";
import { pick } from "../load.js";

export const FOUNDERS = { voters: [1, 2, 3] };

/** The hosts share a disk. Its stalls are to show in the latencies, and not to move the lead. */
const OPTIONS = { diskStallMs: 600_000 };

export interface Place {
  readonly checkout: string;
  readonly directory: string;
}

/** Counts commands, and keeps nothing else. */
export class Tally implements InMemoryStateMachine {
  readonly kind = "in-memory";
  count = 0;

  apply(commands: readonly Command[]): undefined[] {
    this.count += commands.length;
    return commands.map(() => undefined);
  }

  snapshot(): Iterable<Uint8Array> {
    return [Buffer.from(String(this.count))];
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of chunks) this.count = Number(Buffer.from(chunk).toString());
  }
}

/** The hosts run until the process ends. */
export async function startTrio(
  { checkout, directory }: Place,
  logIn: "memory" | "disk",
  wrap = (transport: Transport): Transport => transport,
): Promise<RaftHost[]> {
  const raft = await importFrom(checkout, "packages/raft/dist/index.js");
  const wal = await importFrom(checkout, "packages/raft/dist/wal/index.js");
  const { MemoryNetwork } = await importFrom(checkout, "packages/raft/dist/transport/index.js");
  const network = new MemoryNetwork();
  const hosts = [];
  for (const nodeId of FOUNDERS.voters) {
    const log =
      logIn === "memory"
        ? new raft.MemoryGroupLogs()
        : await wal.RaftWal.open(join(directory, `log-${nodeId}`), wal.nodePorts());
    const transport = network.transport(nodeId);
    for (const peer of FOUNDERS.voters) {
      if (peer !== nodeId) transport.setPeer(raft.toNodeId(peer), "memory");
    }
    const fileSystem = new wal.NodeFileSystem();
    const snapshots = { fileSystem, directory: join(directory, `snapshots-${nodeId}`) };
    const ports = raft.nodeHostPorts();
    const deps = { nodeId, log, transport: wrap(transport), ports, snapshots };
    hosts.push(await raft.RaftHost.start(deps, OPTIONS));
  }
  return hosts;
}

/** Opens a group on `hosts`, and has the first lead it. */
export async function openGroup(
  hosts: readonly RaftHost[],
  group = 1,
  createMachine = () => new Tally(),
): Promise<RaftGroup> {
  const founders = { voters: hosts.map(({ nodeId }) => nodeId) };
  const opened = hosts.map((host) =>
    host.openGroup({ group, stateMachine: createMachine(), founders }),
  );
  const leader = pick(await Promise.all(opened), 0);
  leader.campaign();
  await until(() => leader.role === "leader");
  return leader;
}

export async function until(test: () => boolean, everyMs = 10): Promise<void> {
  while (!test()) await sleep(everyMs);
}

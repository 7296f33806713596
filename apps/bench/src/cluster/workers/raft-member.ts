/** One of three members of a Raft group. The one that gets an order takes the lead, and calls. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command, InMemoryStateMachine } from "@titan/raft";
import { importFrom } from "../../checkout.js";
import { measure } from "../../load.js";
import { serve } from "../../processes.js";

interface Setup {
  readonly checkout: string;
  readonly nodeId: number;
  readonly directory: string;
  readonly peers: Record<number, string>;
  readonly bytes: number;
}

/** Counts commands, and keeps nothing else. */
class Tally implements InMemoryStateMachine {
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

export async function startMember({ checkout, nodeId, directory, peers, bytes }: Setup) {
  const { openHost } = await importFrom(checkout, "packages/raft/dist/index.js");
  let syncs = 0;
  const onAppend = ({ syncMs }: { syncMs: number }): void => {
    if (syncMs > 0) syncs += 1;
  };
  const place = { nodeId, cluster: "bench", directory, peers };
  const { host } = await openHost(place, { log: { observer: { onAppend } } });
  const founders = { voters: [1, 2, 3] };
  const group = await host.openGroup({ group: 1, stateMachine: new Tally(), founders });
  const value = new Uint8Array(bytes).fill(7);
  return async ({ work, callers, ms }: { work: "put" | "get"; callers: number; ms: number }) => {
    while (group.role !== "leader") {
      if (group.leader === undefined) group.campaign();
      else group.transferLeadership(nodeId);
      await sleep(5);
    }
    syncs = 0;
    const call = work === "put" ? () => group.propose(value) : () => group.readIndex();
    const measured = await measure(call, callers, ms);
    return { ...measured, perSync: measured.calls / syncs };
  };
}

serve(startMember);

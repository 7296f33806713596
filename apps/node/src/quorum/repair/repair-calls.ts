/** The peer calls of repair. A request is a JSON header followed by the records that it carries. */

import { type Clock, PageGrowth } from "@titan/platform";
import { z } from "zod";
import { decodeCall, decodeJson, encodeJson } from "../../model/json.js";
import { decodeStart, encode, list, sizedBytes, struct } from "../../model/layout.js";
import type { RequestScope } from "../../model/request-scope.js";
import { BYTES } from "../../peer/peer-call.js";
import { fencedCall } from "../replication/epochs.js";
import type { Quorum } from "../replication/quorum.js";
import { PAGE_BYTES, PAGE_RECORDS } from "./local-records.js";

const count = z.int().min(0);
const hex = z.string().regex(/^[0-9a-f]*$/);

const taskSchema = z.object({
  kind: z.enum(["copy", "flush", "keep", "leave", "mark", "refill", "sweep"]),
  /** Requests with the same kind and id share one execution. */
  id: z.string(),
  /** The shard to copy, keep or refill. */
  shard: count.optional(),
  /** The node to refill. */
  node: count.optional(),
});
export type Task = z.output<typeof taskSchema>;

const requestSchema = z.discriminatedUnion("type", [
  // Asks for the hashes of tree branches, each given as [shard, branch].
  z.object({ type: z.literal("hashes"), branches: z.array(z.tuple([count, hex])) }),
  // Asks whether runs of consecutive records match, each given as [first key, count, digest].
  z.object({ type: z.literal("match"), runs: z.array(z.tuple([hex, count, hex])) }),
  z.object({ type: z.literal("merge"), keys: z.array(hex) }),
  // Removes tombstones if they are unchanged, each given as [key, digest].
  z.object({ type: z.literal("collect"), tombstones: z.array(z.tuple([hex, hex])) }),
  z.object({ type: z.literal("adopt") }),
  z.object({ type: z.literal("salvaged") }),
  z.object({ type: z.literal("task"), task: taskSchema }),
]);
export type RepairRequest = z.output<typeof requestSchema>;

const ANSWERS = {
  /** Null for a shard whose tree is not built yet. */
  hashes: z.array(count.nullable()),
  match: z.array(z.boolean()),
  merge: z.null(),
  collect: z.null(),
  /** The number of tombstones on the node. */
  adopt: count,
  /** The shards that await a refill after a salvage. */
  salvaged: z.array(count),
  /** Whether the task has completed. "more": a sweep has, but its round could not mark all. */
  task: z.union([z.boolean(), z.literal("more")]),
};
export type RepairAnswer<Type extends keyof typeof ANSWERS = keyof typeof ANSWERS> = z.output<
  (typeof ANSWERS)[Type]
>;

export interface RepairMessage {
  readonly scope: RequestScope;
  /** The epoch of the sender's map before it read anything that the message contains. */
  readonly epoch: number;
  readonly request: RepairRequest;
  readonly records: readonly Uint8Array[];
}

interface RepairCallsDeps {
  readonly self: number;
  readonly epochs: Quorum["epochs"];
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly signal: AbortSignal;
  readonly counters: { bytesSent: number };
  readonly handle: (message: RepairMessage) => Promise<RepairAnswer>;
}

const TIMEOUT_MS = 5_000;
const MAX_PAGES = 4;
const BODY = struct({ header: sizedBytes, records: list(sizedBytes, 1) });
/** `RepairCalls` encodes the bodies, since it counts their bytes and picks the answer's schema. */
const QUORUM_REPAIR = fencedCall(69, "quorumRepair", BYTES, BYTES);

export class RepairCalls {
  readonly #deps: RepairCallsDeps;
  /**
   * Chooses the number of pages per call for each peer. Every call measures the round-trip time,
   * and calls with records also measure the transfer rate.
   */
  readonly #growths = new Map<number, PageGrowth>();
  #mergesInFlight = 0;

  constructor(deps: RepairCallsDeps) {
    this.#deps = deps;
    deps.epochs.serve(QUORUM_REPAIR, async (body, scope, epoch) => {
      const { header, records } = decodeStart(BODY, body);
      const request = decodeCall(requestSchema, header, "malformed repair request");
      const answer = encodeJson(await deps.handle({ scope, epoch, request, records }));
      deps.counters.bytesSent += answer.length;
      return answer;
    });
  }

  /**
   * How many pages to compare or send at once. Only one call at a time has more than one page of
   * records, which bounds their memory however many shards are being repaired.
   */
  pagesFor(peers: readonly number[]): number {
    if (this.#mergesInFlight > 0) return 1;
    return Math.min(MAX_PAGES, ...peers.map((peer) => this.#growths.get(peer)?.pages ?? 1));
  }

  /** @param to may be this node */
  async call<Request extends RepairRequest>(
    to: number,
    epoch: number,
    request: Request,
    records: readonly Uint8Array[] = [],
  ): Promise<RepairAnswer<Request["type"]>> {
    type Answer = RepairAnswer<Request["type"]>;
    const { self, epochs, clock, signal, counters, handle } = this.#deps;
    signal.throwIfAborted();
    const scope: RequestScope = { timeoutMs: TIMEOUT_MS, signal };
    if (to === self) return (await handle({ scope, epoch, request, records })) as Answer;
    const body = encode(BODY, { header: encodeJson(request), records });
    counters.bytesSent += body.length;
    const growth = this.#growths.get(to) ?? new PageGrowth(clock, PAGE_BYTES, MAX_PAGES);
    this.#growths.set(to, growth);
    const merges = request.type === "merge" ? 1 : 0;
    const bytes = merges * Math.max(body.length, (records.length * PAGE_BYTES) / PAGE_RECORDS);
    this.#mergesInFlight += merges;
    try {
      const send = (): Promise<Uint8Array> => epochs.call(to, QUORUM_REPAIR, epoch, body, scope);
      const answer = await growth.step(send, () => bytes);
      return decodeJson<RepairAnswer>(ANSWERS[request.type], answer) as Answer;
    } finally {
      this.#mergesInFlight -= merges;
    }
  }
}

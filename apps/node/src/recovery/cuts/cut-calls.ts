/** The steps of a cut at a shard's leader, here or at a peer (docs/formats/peer-calls.md). */

import {
  decode,
  encode,
  flag,
  join,
  type Layout,
  list,
  optional,
  struct,
  varint,
} from "../../model/layout.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { PeerCalls, PeerMethod } from "../../peer/peer-calls.js";
import { type RoutingDeps, runAttempts } from "../../routing/attempts.js";
import { noReplica } from "../../routing/shard-access.js";
import { MARKED, PROBED, type Probed } from "../../shard/cut/cut-types.js";
import type { ReplicaCuts } from "../../shard/cut/replica-cuts.js";
import { VERDICT } from "../../shard/transaction-types.js";

export interface CutDeps extends RoutingDeps {
  /** The replica of a shard on this node, if it has one that runs. */
  readonly replica: (shard: number) => { readonly cuts: ReplicaCuts } | undefined;
}

interface Step<Request extends { readonly shard: number }, Answer> {
  readonly method: PeerMethod;
  readonly request: Layout<Request>;
  readonly answer: Layout<Answer>;
  run(this: void, cuts: ReplicaCuts, request: Request, limits: RequestScope): Promise<Answer>;
}

function step<Request extends { readonly shard: number }, Answer>(
  definition: Pick<Step<Request, Answer>, "request" | "answer"> & NoInfer<Step<Request, Answer>>,
): Step<Request, Answer> {
  return definition;
}

const PROBE = step({
  method: "probeShard",
  request: struct({ shard: varint, generation: varint }),
  answer: PROBED,
  run: (cuts, { generation }, limits) => cuts.probe(generation, limits),
});

export const MARK = step({
  method: "markShard",
  request: struct({
    shard: varint,
    generation: varint,
    id: varint,
    holdMs: varint,
    forBackup: flag,
  }),
  answer: join(MARKED, struct({ atMs: varint })),
  run: (cuts, request, limits) => cuts.mark(request, limits),
});

export const RELEASE = step({
  method: "releaseShard",
  request: struct({
    shard: varint,
    id: varint,
    revision: varint,
    parts: list(struct({ shard: varint, ticket: varint }), 2),
  }),
  answer: list(optional(VERDICT), 1),
  run: (cuts, request, limits) => cuts.release(request, limits),
});

export const ABANDON = step({
  method: "abandonCut",
  request: struct({ shard: varint, id: varint }),
  answer: struct({}),
  run: async (cuts, { id }) => {
    cuts.abandon(id);
    return {};
  },
});

/** Runs a step at one node, once. */
export async function callStep<Request extends { readonly shard: number }, Answer>(
  deps: CutDeps,
  node: number,
  { method, request: layout, answer, run }: Step<Request, Answer>,
  request: Request,
  limits: RequestScope,
): Promise<Answer> {
  const { view } = deps;
  if (node === view.nodeNumber) return run(cutsOf(deps, request.shard), request, limits);
  return decode(answer, await view.peers.call(node, method, encode(layout, request), limits));
}

/** Finds a shard's leader. @throws KvError `WRONG_SHARD` once this node's map has a newer split */
export function probeShard(
  deps: CutDeps,
  shard: number,
  generation: number,
  limits: RequestScope,
): Promise<Probed & { readonly node: number }> {
  const attempt = async (node: number, left: RequestScope) => ({
    ...(await callStep(deps, node, PROBE, { shard, generation }, left)),
    node,
  });
  const request = { shard, generation, kind: "write", isRepeatable: true, attempt } as const;
  return runAttempts(deps, request, limits);
}

export function serveSteps(peers: Pick<PeerCalls, "serve">, deps: CutDeps): void {
  const steps: readonly Step<{ readonly shard: number }, unknown>[] = [
    PROBE,
    MARK,
    RELEASE,
    ABANDON,
  ];
  for (const { method, request: layout, answer, run } of steps) {
    peers.serve(method, async (_from, body, { timeoutMs }) => {
      const request = decode(layout, body);
      return encode(answer, await run(cutsOf(deps, request.shard), request, { timeoutMs }));
    });
  }
}

function cutsOf(deps: CutDeps, shard: number): ReplicaCuts {
  const replica = deps.replica(shard);
  if (replica === undefined) throw noReplica(shard);
  return replica.cuts;
}

/** The bugs that `pnpm sim --planted --collections` has to find. */
import { jumpsClientClock } from "../collections/plan.js";
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const FETCH = "apps/node/src/routing/transactions/scan-and-fetch.ts";
const FETCH_STEPS = "apps/node/src/routing/transactions/fetch-steps.ts";
const BACKEND = "packages/client/src/features/transaction/cluster-backend.ts";
const QUEUE = "packages/collections/src/queue";
const LIVE = "packages/collections/src/records/live";

/** Each node has all shards of a collection without a tag. */
const readsSeveralReplicas = ({ collections, nodes, settings }: Scenario): boolean =>
  collections?.[0] === "orders" && nodes === 3 && settings.replicationFactor === 3;

/** Nodes lack some shards of a collection without a tag. */
const readsAtPeers = ({ collections, nodes }: Scenario): boolean =>
  collections?.[0] === "orders" && nodes >= 5;

const hasClockJump = ({ seed }: Scenario): boolean => jumpsClientClock(seed);

export const COLLECTION_BUGS: readonly PlantedBug[] = inPart("collections", [
  {
    name: "fetched-range-is-not-validated",
    file: FETCH,
    before: "{ keys, spans: this.#covered(), writesSpans",
    after: "{ keys, spans: [], writesSpans",
    appliesTo: readsSeveralReplicas,
  },
  {
    name: "fetch-takes-its-barriers-before-the-read",
    file: FETCH,
    before: "const isBarrierFirst = planned.length === 1;",
    after: "const isBarrierFirst = true;",
    appliesTo: readsSeveralReplicas,
  },
  {
    name: "page-on-one-shard-skips-its-barrier",
    file: FETCH,
    before: "isBarrierFirst ? await confirm(planned, early) : []",
    after: "early ? [0] : isBarrierFirst ? await confirm(planned) : []",
    appliesTo: ({ nodes }) => nodes >= 3,
  },
  {
    name: "remote-fetch-is-not-validated",
    file: FETCH_STEPS,
    before: "if (isUnchanged) return readValues(",
    after: "return readValues(",
    appliesTo: readsAtPeers,
  },
  {
    name: "guessed-absence-is-not-validated",
    file: BACKEND,
    before: "reads: [...attempt.reads],",
    after: 'reads: attempt.reads.filter((read) => "ttlMs" in read),',
  },
  {
    name: "guess-is-not-validated-without-writes",
    file: BACKEND,
    before: "if (this.#snapshot?.isSufficient === true)",
    after: "if (this.#snapshot?.isSufficient ?? this.guessingAttempt > 0)",
  },
  {
    name: "interrupted-job-is-lost",
    file: `${QUEUE}/job-run.ts`,
    before: "this.#isHandling = true;",
    after:
      "if (this.#plan.interruptions > 0) return void (await this.#move(() => [])); this.#isHandling = true;",
  },
  {
    name: "job-is-added-outside-its-transaction",
    file: `${QUEUE}/queue.ts`,
    before: "tx.put(key, value);",
    after: "await transact(context, { independent: true }, (own) => own.put(key, value));",
  },
  {
    name: "cancelled-job-starts",
    file: `${QUEUE}/keyed-jobs.ts`,
    before: "tx.delete(unstarted.jobKey);",
    after: "",
  },
  {
    name: "cancelled-job-is-retried",
    file: `${QUEUE}/key-hold.ts`,
    before: "if (own.isCancelled && !isRenewal && to.length > 0) to = [];",
    after: "if (own.isCancelled && !isRenewal && to.length > 1) to = [];",
  },
  {
    name: "jobs-of-one-key-run-at-once",
    file: `${QUEUE}/key-hold.ts`,
    before: "if (!earlier || !job || !(await store.has(started.jobKey))) return claim.to;",
    after: 'if (earlier?.state !== "waiting" || !job) return claim.to;',
  },
  {
    name: "queue-follows-a-wrong-clock",
    file: `${QUEUE}/cluster-time.ts`,
    before: "if (this.#reading === undefined) return wallMs;",
    after: "if (wallMs > 0 || this.#reading === undefined) return wallMs;",
    appliesTo: hasClockJump,
  },
  {
    name: "occurrence-is-added-twice",
    file: `${QUEUE}/schedules.ts`,
    before: "if (old?.nextMs !== timeMs) return",
    after: "if (old === undefined) return",
  },
  {
    name: "last-page-misses-a-change-during-its-read",
    file: `${LIVE}/shared-query.ts`,
    before: "if (this.#isOutdated) return;",
    after: "if (this.#isOutdated || this.#isReading) return;",
  },
  {
    name: "last-page-is-stale-after-a-reconnection",
    file: `${LIVE}/collection-watch.ts`,
    before: "this.#readSets.onChange(this.#context.layout.definitionKey, true);",
    after: "",
  },
  {
    name: "live-function-misses-its-ranges",
    file: `${LIVE}/noted-reads.ts`,
    before: "if (page !== undefined && !this.#hasEnded) this.#notePage(request, page);",
    after: "",
  },
]);

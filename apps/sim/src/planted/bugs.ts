/** The bugs that `pnpm sim --planted` has to find. Real ones name the commit that fixed them. */

import { AGING_BUGS } from "./aging-bugs.js";
import { BULK_BUGS } from "./bulk-bugs.js";
import { COLLECTION_BUGS } from "./collection-bugs.js";
import { COMPARISON_BUGS } from "./comparison-bugs.js";
import { FORK_BUGS } from "./fork-bugs.js";
import { HEALING_BUGS } from "./healing-bugs.js";
import { inPart, type PlantedBug } from "./planted-bug.js";
import { PROGRESS_BUGS } from "./progress-bugs.js";
import { QUORUM_BUGS } from "./quorum-bugs.js";
import { RECOVERY_BUGS } from "./recovery-bugs.js";
import { SPLIT_BUGS } from "./split-bugs.js";
import { TRANSACTION_BUGS } from "./transaction-bugs.js";

export const PLANTED_BUGS: readonly PlantedBug[] = [
  ...inPart("node", [
    {
      name: "log-is-not-synced",
      file: "apps/node/src/wiring/open-log.ts",
      before: 'if (mode === "always") return',
      after: 'if (mode === "never") return',
      needs: ["ledger", "queue", "power cut", "all stop", "crash in a write"],
      appliesTo: ({ nodes }) => nodes === 1,
    },
    {
      name: "unanswered-join-founds-a-cluster",
      file: "apps/node/src/cluster/join/first-map.ts",
      before: "if (join.length > 0 && !autoJoin) return joinCluster(join, deps);",
      after: `if (join.length > 0 && !autoJoin) {
        const seeds = await Promise.all(join.map((address) => greetSeed(address, deps)));
        return seeds.some((seed) => seed?.clusterId) ? joinCluster(join, deps) : newMap([], deps);
      }`,
      appliesTo: ({ founding }) => founding === "join",
    },
    {
      name: "join-at-a-leaving-nodes-address-is-refused",
      file: "apps/node/src/model/map/apply-map-command.ts",
      before: 'if (node.state === "draining") {',
      after: "if (false) {",
      needs: ["lost machine"],
      wasReal: true, // 2c4998e
    },
    {
      name: "moved-nodes-look-only-at-old-addresses",
      file: "apps/node/src/cluster/open/open-network.ts",
      before: "number: self, seeds }",
      after: "number: self, seeds: [] }",
      needs: ["new address"],
      appliesTo: ({ nodes }) => nodes === 2 || nodes === 3,
      wasReal: true, // 08c3f24
    },
    {
      name: "router-repeats-a-write-in-doubt",
      file: "apps/node/src/routing/attempts.ts",
      before: "isOutcomeUnknown ? request.isRepeatable : true",
      after: "true",
      needs: ["ledger", "overload", "reset connections", "kill"],
      appliesTo: ({ nodes }) => nodes >= 3,
    },
    {
      name: "timed-out-proposal-counts-as-not-applied",
      file: "apps/node/src/shard/replica-errors.ts",
      before: "outcome: toOutcome(error.outcome)",
      after: 'outcome: code === "TIMED_OUT" ? "not-applied" : toOutcome(error.outcome)',
      needs: ["ledger", "queue", "slow disk", "slow links"],
    },
    {
      name: "follower-reads-its-own-state",
      file: "apps/node/src/shard/read-barrier.ts",
      before: "await this.#group.readIndex(",
      after: 'if (this.#group.role !== "follower") await this.#group.readIndex(',
      needs: ["registers", "partition", "slow links"],
      appliesTo: ({ nodes }) => nodes >= 3,
    },
    {
      name: "leader-reads-without-a-majority",
      file: "apps/node/src/shard/read-barrier.ts",
      before: "await this.#group.readIndex(",
      after: 'if (this.#group.role !== "leader") await this.#group.readIndex(',
      needs: ["frozen leader"],
      appliesTo: ({ nodes, settings }) => nodes >= 3 && settings.replicationFactor >= 3,
    },
    {
      name: "first-try-answers-at-a-deposed-leader",
      file: "apps/node/src/shard/running-replica.ts",
      before: "const passing = this.#barrier.pass(freshness, scope, meanwhile);",
      after: `const barrier = this.#barrier.pass(freshness, scope, meanwhile);
        const passing = meanwhile && this.isLeader ? Promise.race([barrier, undefined]) : barrier;`,
      needs: ["frozen leader"],
      appliesTo: ({ nodes, settings }) => nodes >= 3 && settings.replicationFactor >= 3,
    },
    {
      name: "early-read-outlasts-a-write",
      file: "apps/node/src/shard/early-read.ts",
      before: "if (this.#revision === this.#state.revision) return early;",
      after: "return early;",
      needs: ["registers", "partition", "slow links"],
      appliesTo: ({ nodes }) => nodes >= 3,
    },
    {
      name: "grouped-scan-skips-its-read-barriers",
      file: "apps/node/src/routing/group-reader.ts",
      before: "const confirmed = call.isConfirmed",
      after: "const confirmed = true",
      needs: ["ledger"],
      appliesTo: ({ nodes, settings }) => nodes >= 3 && settings.replicationFactor >= 3,
    },
    {
      name: "replica-stays-down-after-a-disk-error",
      file: "apps/node/src/cluster/open/start-host.ts",
      before: "else replicas.reopen(shardOfGroup(group));",
      after: "",
      needs: ["failed read"],
      appliesTo: ({ nodes, settings }) => nodes === 3 && settings.replicationFactor >= 3,
      wasReal: true, // 2f43069
    },
    {
      name: "requests-are-admitted-without-limit",
      file: "apps/node/src/calls/rpc/admission.ts",
      before: 'checkShare(this.#requests, client, 1, "requests");',
      after: "",
      needs: ["overload"],
      appliesTo: ({ settings }) => settings.maxConcurrentRequests === 8,
    },
    {
      name: "replica-that-moved-away-is-kept",
      file: "apps/node/src/cluster/control/replica-reconciler.ts",
      before: "if (this.#isWanted(shard)) return true;",
      after:
        "if (this.#place(shard).founders.includes(self) || this.#isWanted(shard)) return false;",
      needs: ["join"],
      appliesTo: ({ nodes, settings }) => nodes >= 3 && settings.shards === 3,
    },
    {
      name: "store-that-lost-its-end-never-opens",
      file: "apps/node/src/shard/open-shard-replica.ts",
      before: "isBehind && !lostBy",
      after: "false",
      needs: ["damaged byte"],
      appliesTo: ({ nodes, compaction }) => nodes >= 3 && (compaction.keepEntries ?? 30) < 30,
      wasReal: true, // 2f43069
    },
    {
      name: "peer-is-not-told-of-a-move",
      // A node announces a move both at its start and later, so the bug is in the receiver.
      file: "apps/node/src/cluster/admin/cluster-admin.ts",
      before: "addresses.hear(known.number, facts);",
      after: "void addresses;",
      needs: ["new address", "copied folder"],
      appliesTo: ({ nodes }) => nodes === 2,
      wasReal: true, // 3b31b9b
    },
  ]),
  ...inPart("state machine", [
    {
      name: "index-image-covers-unsynced-records",
      file: "packages/bitcask/src/engine/open/image-saver.ts",
      before: "log.syncInBackground()",
      after: "Promise.resolve()",
      needs: ["crash in an index save"],
    },
    {
      name: "index-tail-skips-deletions",
      file: "packages/bitcask/src/engine/open/image-tail.ts",
      before: "yield* this.#drain(this.#deletions, this.#delete);",
      after: "",
      needs: ["queue", "crash in an index save"],
    },
    {
      name: "sessions-are-not-loaded",
      file: "apps/node/src/shard/shard-machine.ts",
      before: "this.#sessions.load(db);",
      after: "",
      needs: ["stop", "kill"],
    },
    {
      name: "repeated-write-is-applied-again",
      file: "apps/node/src/shard/commands/named-session.ts",
      before: "return answer?.sequence === sequence ?",
      after: "return answer?.sequence === sequence && sequence > this.acknowledgedBelow ?",
      needs: ["ledger", "slow links", "slow disk"],
    },
    {
      name: "forgotten-session-is-opened-again",
      file: "apps/node/src/shard/commands/named-sessions.ts",
      before: "stamp <= this.#forgottenStamp || ",
      after: "",
      needs: ["ledger", "slow links", "slow disk"],
      appliesTo: ({ mostSessions }) => mostSessions === 1,
    },
    {
      name: "answer-is-missing-from-the-sessions-record",
      file: "apps/node/src/shard/state/buffered-store.ts",
      before: "if (record.isDeferred) this.set(record.key, record.encode());",
      after: "",
      needs: ["ledger", "restart before a retry"],
      appliesTo: ({ mostSessions }) => mostSessions === 3,
    },
    {
      name: "write-in-doubt-gets-a-new-session",
      file: "packages/client/src/call/sessions.ts",
      before: 'expiry.outcome === "unknown" || ',
      after: "",
      needs: ["ledger", "slow links", "slow disk"],
      appliesTo: ({ mostSessions }) => mostSessions === 1,
    },
    {
      name: "log-is-cut-before-the-store-is-synced",
      file: "apps/node/src/shard/shard-machine.ts",
      before: "const syncing = db.sync();",
      after: "const syncing = Promise.resolve();",
      needs: ["power cut", "crash in a write", "all stop"],
      appliesTo: ({ compaction }) => (compaction.everyEntries ?? Infinity) <= 20,
    },
    {
      name: "snapshot-lacks-the-buffer",
      file: "apps/node/src/shard/shard-machine.ts",
      before: "await this.loadWatchHistory();\n    await store.write();",
      after: "await this.loadWatchHistory();",
      needs: ["kill", "stop", "join"],
      appliesTo: ({ compaction }) => compaction.everyEntries === 8,
    },
    {
      name: "buffered-removal-is-not-seen",
      file: "apps/node/src/shard/state/buffered-store.ts",
      before: "change === undefined ? this.#db.getSync(key) : change.value",
      after: "change?.value ?? this.#db.getSync(key)",
      needs: ["registers"],
    },
    {
      name: "transaction-needs-only-one-condition",
      file: "apps/node/src/shard/commands/txn.ts",
      before: "compares.every(",
      after: "compares.length === 0 || compares.some(",
      needs: ["transactions"],
    },
    {
      name: "damage-stops-a-replica-for-good",
      file: "apps/node/src/shard/store/store-errors.ts",
      before: 'hasCode(error, "BITCASK_CORRUPT", "BITCASK_READ_FAILED")',
      after: "false",
      needs: ["damaged byte"],
      appliesTo: ({ nodes }) => nodes >= 3,
      wasReal: true, // a7dc168
    },
  ]),
  ...inPart("client", [
    {
      name: "stream-repeats-the-pipelined-page",
      file: "packages/client/src/call/scan-run.ts",
      before: "this.#cursor = page.cursor;",
      after: "",
      needs: ["ledger"],
      appliesTo: ({ settings }) => settings.scanPageKeys === 3,
    },
    {
      name: "closed-client-keeps-its-leases",
      file: "packages/client/src/call/caller.ts",
      before: "holding.giveBack(LAST_CALL)",
      after: "holding",
      needs: ["leases"],
      wasReal: true, // 693fd0b
    },
    {
      name: "broken-pipeline-counts-as-never-sent",
      file: "packages/client/src/transport/pipeline.ts",
      before: "waiting.isSent ? failure : connectionLost(",
      after: "connectionLost(",
      needs: ["ledger", "queue", "all stop", "reset connections", "kill"],
      appliesTo: ({ nodes }) => nodes <= 2,
    },
    {
      name: "update-ignores-a-conflict",
      file: "packages/client/src/call/updater.ts",
      before: "result?.applied !== false",
      after: "true",
      needs: ["ledger"],
    },
    {
      name: "aborted-write-counts-as-not-applied",
      file: "packages/client/src/call/attempts.ts",
      before: 'phase === "sent" && this.#policy.writes',
      after: 'phase === "sent" && this.#policy.writes && this.#scope.end?.kind !== "aborted"',
      needs: ["ledger", "overload"],
    },
  ]),
  ...inPart("balancer", [
    {
      name: "node-leaves-with-its-vote",
      file: "apps/node/src/cluster/balancer/plan.ts",
      before: "!metaVoters.includes(number)",
      after: "true",
      needs: ["leave"],
      appliesTo: ({ nodes, settings }) => settings.replicationFactor === 1 && nodes > 1,
      wasReal: true, // c4608de
    },
    {
      name: "silent-node-is-replaced-at-once",
      file: "apps/node/src/cluster/balancer/lost-nodes.ts",
      before: ">= options.replaceAfterMs",
      after: ">= 0",
      also: [
        {
          file: "apps/node/src/cluster/balancer/lost-nodes.ts",
          before: "facts.defersRemoval === true",
          after: "false",
        },
      ],
      needs: ["kill", "stop", "power cut"],
      appliesTo: ({ nodes, settings }) => nodes > settings.replicationFactor,
    },
    {
      name: "finished-move-keeps-the-old-replica",
      file: "apps/node/src/cluster/balancer/move-step.ts",
      before: "shard.replicas.filter((node) => voters.includes(node))",
      after: "shard.replicas",
      needs: ["leave"],
    },
    {
      name: "dead-node-is-never-marked-as-left",
      file: "apps/node/src/cluster/balancer/plan.ts",
      before: "nextDeparture(facts) ??",
      after: "(facts.silentMs.size === 0 ? nextDeparture(facts) : undefined) ??",
      needs: ["lost machine"],
    },
    {
      name: "shard-settles-for-ever-after-a-transfer",
      file: "apps/node/src/cluster/balancer/balancer.ts",
      before: "if (atMs <= since)",
      after: "if (atMs === since)",
      needs: ["transfer leader"],
      appliesTo: ({ settings }) => settings.leaderPlacement === "even",
    },
  ]),
  ...inPart("watches", [
    {
      name: "position-counts-only-whole-revisions",
      file: "packages/client/src/call/history-places.ts",
      before: "counted === keys ? changes : 0",
      after: "0",
      needs: ["watches"],
      wasReal: true, // 0decc4e
    },
    {
      name: "resumed-watch-begins-now",
      file: "apps/node/src/routing/watch/shard-watch-reader.ts",
      before: "this.#at ??= now;",
      after: "this.#at = now;",
      needs: ["watches", "kill"],
    },
    {
      name: "history-hides-its-gap-after-a-restart",
      file: "apps/node/src/shard/history/history-loader.ts",
      before: "history.reset(revision);",
      after: "",
      needs: ["watches", "all stop", "stop", "kill", "new address"],
    },
    {
      name: "broken-stream-resumes-where-it-began",
      file: "packages/client/src/call/watcher.ts",
      before: "const { revisions: from, keyspace: keyspaceNumber } = this.#places;",
      after:
        "const { revisions: from, keyspace: keyspaceNumber } = (this.first ??= this.#places.copy());",
      needs: ["watches", "all stop", "reset connections"],
    },
    {
      name: "watch-without-credit-loses-frames",
      file: "apps/node/src/calls/rpc/multiplexed-watch.ts",
      before: "if (this.#frame === undefined) this.#poll();",
      after: "this.#poll();",
      needs: ["watches"],
    },
    {
      name: "expiry-is-not-told-to-watches",
      file: "apps/node/src/shard/state/shard-state.ts",
      before: "this.#history.add(kind,",
      after: 'if (kind === "delete") this.#history.add(kind,',
      needs: ["mirrors"],
    },
  ]),
  ...inPart("leases", [
    {
      name: "leader-stamps-its-wall-clock",
      file: "apps/node/src/shard/shard-proposer.ts",
      before: "stampCommand(command, this.#clock.nowMs())",
      after: "stampCommand(command, this.#init.ports.clock.wallMs())",
      needs: ["ttl", "clock jump"],
      wasReal: true, // 0b8763b
    },
    {
      name: "first-write-after-waking-misses-the-sleep",
      file: "apps/node/src/model/time/cluster-clock.ts",
      before: "> LEAP_MS) this.noticeSleep();",
      after: "> Infinity) this.noticeSleep();",
      needs: ["ttl", "sleep"],
      wasReal: true, // d728c05
    },
    {
      name: "expiries-are-forgotten-at-a-restart",
      file: "apps/node/src/shard/state/shard-state.ts",
      before: "head.expiring > 0 ? earliestExpiry(db) : NO_EXPIRY",
      after: "NO_EXPIRY",
      needs: ["ttl", "all stop"],
    },
    {
      name: "holder-trusts-its-lock-after-a-sleep",
      file: "packages/client/src/features/locks/lease-timer.ts",
      before: "wallMs: clock.wallMs?.() }",
      after: "wallMs: undefined }",
      needs: ["locks"],
      appliesTo: ({ workloads }) => !workloads.includes("leases"),
      wasReal: true, // 693fd0b
    },
    {
      name: "lease-drops-an-expired-key-silently",
      file: "packages/client/src/features/locks/lease.ts",
      before: "asked !== undefined && hasPassedByWall(",
      after: "false && hasPassedByWall(",
      needs: ["leases"],
      wasReal: true, // 64880cc
    },
    {
      name: "renewed-lease-key-has-no-time-to-live",
      file: "packages/client/src/features/locks/lease.ts",
      before: "{ revision }, value, ttlMs: this.ttlMs }",
      after: "{ revision }, value }",
      needs: ["leases", "all stop", "slow disk"],
    },
  ]),
  ...QUORUM_BUGS,
  ...TRANSACTION_BUGS,
  ...SPLIT_BUGS,
  ...RECOVERY_BUGS,
  ...FORK_BUGS,
  ...COLLECTION_BUGS,
  ...HEALING_BUGS,
  ...BULK_BUGS,
  ...AGING_BUGS,
  ...PROGRESS_BUGS,
  ...COMPARISON_BUGS,
];

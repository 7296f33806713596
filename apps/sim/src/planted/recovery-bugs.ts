/**
 * The bugs that `pnpm sim --planted --recovery` has to find.
 *
 * Each is a patch to the source of snapshots, backups or restores. Snapshots and backups read from a
 * *cut*, a consistent point across all shards: writes are briefly *frozen* while each shard *marks*
 * its position.
 */
import type { RecoveryPlan } from "../recovery/plan.js";
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const NODE = "apps/node/src";
const BACKUP = "packages/backup/src";
const CHANGE_PAGES = `${NODE}/recovery/feed/change-pages.ts`;
const DELTA_WRITER = `${BACKUP}/continuous/delta-writer.ts`;
const PROMOTE = `${BACKUP}/standby/promote.ts`;
const FREEZE = {
  file: `${NODE}/shard/cut/write-freeze.ts`,
  before: "return this.#freeze !== undefined && command !== this.#freeze.mark;",
};
/** The kind of a command is its second byte. */
const KINDS = { prepare: 10, decide: 11, finish: 12, resolve: 13 };

const hasSlowSteps = ({ recovery, settings, latencyMs }: Scenario): boolean =>
  settings.shards > 1 && latencyMs < 10 && (recovery?.stallRate ?? 0) > 0.1;

const endsIn =
  (disaster: RecoveryPlan["disaster"]) =>
  ({ recovery }: Scenario): boolean =>
    recovery?.disaster === disaster;

export const RECOVERY_BUGS: readonly PlantedBug[] = inPart("recovery", [
  {
    name: "view-is-pinned-after-later-commands",
    file: `${NODE}/shard/shard-machine.ts`,
    before: "this.marks.pin(state.revision, () => store.viewAt(state.head));",
    after: `const { revision } = state;
      queueMicrotask(() => this.marks.pin(revision, () => store.viewAt(state.head)));`,
    appliesTo: ({ nodes, latencyMs }) => nodes >= 3 && latencyMs < 10,
  },
  {
    // Transactions still wait, so that only the real-time order suffers.
    name: "writes-resume-before-all-shards-are-marked",
    ...FREEZE,
    after: `return this.#freeze !== undefined &&
      ${JSON.stringify(Object.values(KINDS))}.includes(command[1]);`,
    appliesTo: hasSlowSteps,
  },
  {
    // Letting only the finish through would change no snapshot, because the snapshot of the shard
    // that decided the transaction already contains the decision.
    name: "decision-and-finish-pass-the-freeze",
    ...FREEZE,
    after: `return this.#freeze !== undefined && command !== this.#freeze.mark &&
      command[1] !== ${KINDS.decide} && command[1] !== ${KINDS.finish};`,
    appliesTo: hasSlowSteps,
  },
  {
    name: "verdict-is-read-from-the-live-state",
    file: `${NODE}/shard/cut/replica-cuts.ts`,
    before: "verdictsIn(machine.marks.find(revision).view, parts)",
    after: "verdictsIn(machine.db, parts)",
    appliesTo: (scenario) => hasSlowSteps(scenario) && scenario.recovery?.stallsBarriers === true,
  },
  {
    name: "caller-joins-a-started-cut",
    file: `${NODE}/recovery/cuts/cut-coordinator.ts`,
    before: "const result = this.#refusal() ?? (await this.#attempt());",
    after: `const result = this.#refusal() ?? (await this.#attempt());
      for (const late of this.#waiting) waiters.add(late);
      this.#waiting.clear();`,
    appliesTo: hasSlowSteps,
  },
  {
    name: "cut-is-reused-after-a-write",
    file: `${NODE}/recovery/cuts/cut-attempt.ts`,
    before: "return leaders.every(",
    after: "return leaders.some(",
    appliesTo: ({ recovery, settings }) => recovery !== undefined && settings.shards > 1,
  },
  {
    name: "backup-continues-at-a-later-cut",
    file: `${BACKUP}/create/pins.ts`,
    before: "latestChange <= pin.revision && ",
    after: "",
    wasReal: true,
  },
  {
    name: "delta-omits-the-overlay",
    file: CHANGE_PAGES,
    before: "for (const storeKey of view.overlayKeys()) {",
    after: "for (const storeKey of []) {",
    appliesTo: hasSlowSteps,
  },
  {
    name: "delta-omits-deletes",
    file: CHANGE_PAGES,
    before: "if (entry === undefined) changes.deletes.push(key);",
    after: "if (entry === undefined) return;",
  },
  {
    name: "delta-omits-the-parents-history",
    file: CHANGE_PAGES,
    before: "const history = await source.history(shard, at);",
    after: `if (shard !== view.shard) {
        at = until;
        continue;
      }
      const history = await source.history(shard, at);`,
  },
  {
    name: "history-overflow-is-ignored",
    file: DELTA_WRITER,
    before: "return !hasOverflowed;",
    after: "return true;",
    needs: ["history overflow"],
  },
  {
    name: "unfinished-delta-is-restored",
    file: DELTA_WRITER,
    before: "if (failures.length > 0) throw failures[0];",
    after: "",
    needs: ["failing storage"],
    appliesTo: ({ recovery }) => recovery?.follow.spoolBytes === 0,
  },
  {
    name: "old-restore-step-is-accepted",
    file: `${NODE}/shard/state/restore-steps.ts`,
    before: "return isBefore(at, this.highest(at.restoreId));",
    after: "return false;",
    appliesTo: endsIn("standby"),
  },
  {
    name: "standby-is-promoted-in-a-delta",
    file: PROMOTE,
    before: "if (options.acceptPartial === true || progress?.partial === false) return;",
    after: "if (progress?.momentMs) return;",
    also: [
      {
        file: PROMOTE,
        before: "const acceptPartial = options.acceptPartial === true;",
        after: "const acceptPartial = true;",
      },
    ],
    appliesTo: ({ recovery }) => recovery?.disaster === "standby" && recovery.site.shards > 1,
  },
  {
    name: "dependency-is-not-recorded",
    file: `${NODE}/shard/commands/transaction-steps.ts`,
    before: "state.transactions.dependOn(part.home, decision);",
    after: "void 0;",
    appliesTo: endsIn("rescue"),
  },
]);

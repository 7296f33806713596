/** The bugs that `pnpm sim --planted --aging` has to find. */
import { inPart, type PlantedBug } from "./planted-bug.js";

export const AGING_BUGS: readonly PlantedBug[] = inPart("aging", [
  {
    name: "closed-mirror-leaves-its-timer",
    file: "packages/client/src/features/watch/mirror-updater.ts",
    before: "      cancel();\n      if (signal.aborted) return;",
    after: "      if (signal.aborted) return;\n      cancel();",
    appliesTo: ({ aging }) => aging?.turnovers.includes("watches") === true,
  },
  {
    name: "kept-entries-have-no-byte-limit",
    file: "packages/raft/src/host/group/compaction.ts",
    before: "if (keepBytes === Infinity) return INDEX_ZERO;",
    after: "return INDEX_ZERO;",
    appliesTo: ({ aging }) => aging?.hasAbsentMember === true && aging.valueBytes > 200,
    wasReal: true,
  },
  {
    name: "forgotten-session-stays-in-the-store",
    file: "apps/node/src/shard/commands/named-sessions.ts",
    before: "state.removeRecord(session.key);",
    after: "",
    appliesTo: ({ aging }) => aging?.turnovers.includes("clients") === true,
  },
]);

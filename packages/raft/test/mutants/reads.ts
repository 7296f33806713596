/** Bugs in linearizable reads. */

import type { Mutant } from "./mutant.js";

export const READS: readonly Mutant[] = [
  {
    id: "read-before-commit-of-term",
    pitfall: 6,
    rig: "core",
    file: "core/leader-reads.ts",
    before:
      "  if (!hasCommittedInTerm(node)) node.readsBeforeCommit.push(request);\n  else confirmRead(node, request);",
    after: "  confirmRead(node, request);",
    bug: "A new leader serves reads before it knows what is committed.",
  },
  {
    id: "read-without-confirmation",
    pitfall: 6,
    rig: "core",
    file: "core/leader-reads.ts",
    before: "  if (node.isOnlyVoter || hasLease(node) ||",
    after: "  if (node.isOnlyVoter || hasLease(node) || node.options.checkQuorum ||",
    bug: "A leader serves reads without asking anybody whether it still leads.",
  },
  {
    id: "any-asker-confirms-read",
    pitfall: 6,
    rig: "reads",
    file: "core/leader-reads.ts",
    before: "voter === node.id || voter === asker)",
    after: "voter === node.id || asker > 0)",
    bug: "A leader answers a follower's read at once, though the two are no quorum.",
  },
  {
    id: "read-at-applied-index",
    pitfall: 6,
    rig: "core",
    file: "core/leader-reads.ts",
    before: "  node.reads.add({ from, context, index: node.log.committed });",
    after: "  node.reads.add({ from, context, index: node.log.applied });",
    bug: "A read waits for what the leader has applied, not for what is committed.",
  },
  {
    id: "shared-probe-ignores-terms",
    pitfall: 6,
    rig: "deposed-leader",
    file: "host/shared-probes.ts",
    before: " && group.core.term === term && group.core.leader === from;",
    after: ";",
    bug: "A follower confirms a shared probe although it follows a newer leader.",
  },
];

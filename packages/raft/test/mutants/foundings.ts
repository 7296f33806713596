/** Bugs in what keeps separate foundings of a group apart. */

import type { Mutant } from "./mutant.js";

const COMMON = { pitfall: 17, rig: "foundings" } as const;

export const FOUNDINGS: readonly Mutant[] = [
  {
    ...COMMON,
    id: "history-same-for-all-foundings",
    file: "host/identity/group-identity.ts",
    before: "    const id = 1 + random.nextInt(2 ** 32) + random.nextInt(2 ** 20) * 2 ** 32;",
    after: "    const id = 1;",
    bug: "Only the founders identify a history, so founding a group again goes unnoticed.",
  },
  {
    ...COMMON,
    id: "history-not-loaded",
    file: "host/identity/group-identity.ts",
    before: "    this.own = stored ?? NO_HISTORY;",
    after: "    this.own = NO_HISTORY;",
    bug: "A member forgets its history when it restarts.",
  },
  {
    ...COMMON,
    id: "history-final-before-commit",
    file: "host/identity/group-identity.ts",
    before: "        if (core.commitIndex >= start.index) this.own",
    after: "        this.own",
    bug: "An ID is final before its entry is committed, so two first leaders stop each other.",
  },
  {
    ...COMMON,
    id: "history-drawn-without-all-members",
    file: "host/identity/group-identity.ts",
    before:
      "    if (!members.every((member) => member === core.id || without.has(member))) return;",
    after: "",
    bug: "A leader whose log has no ID draws one although a member has one.",
  },
  {
    ...COMMON,
    id: "history-stray-stops-majority",
    file: "host/identity/conflict.ts",
    before: '!this.#foreign.has(voter)) === "lost";',
    after: '!this.#foreign.has(voter)) === "lost" || this.#foreign.size > 0;',
    bug: "A single foreign member stops a group that has a quorum without it.",
  },
];

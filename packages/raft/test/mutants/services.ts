/** Bugs in the service layer: its retries, its reads and its handling of a failed `apply`. */

import type { Mutant } from "./mutant.js";

export const SERVICES: readonly Mutant[] = [
  {
    id: "service-retries-outside-its-session",
    pitfall: 18,
    rig: "service",
    file: "service/leader.ts",
    before: "body), { session })).result;",
    after: "body))).result;",
    bug: "The leader proposes a forwarded command without its session.",
  },
  {
    id: "service-forgets-lost-attempts",
    pitfall: 18,
    rig: "service",
    file: "service/forwarder.ts",
    before: "call.isUncertain ||= hasEffect;",
    after: "call.isUncertain ||= hasEffect && leader === undefined;",
    bug: "A forwarded command that times out is reported as not applied.",
  },
  {
    id: "service-keeps-rejected-changes",
    pitfall: 18,
    rig: "service",
    file: "service/machine.ts",
    before: "      draft?.rollBack();\n",
    after: "",
    bug: "What `apply` changed before it threw stays in the state.",
  },
  {
    id: "service-reads-local-state",
    pitfall: 6,
    rig: "service",
    file: "service/running-service.ts",
    before: 'await this.#run("read()", options, (call) => this.#catchUp(call));',
    after: "",
    bug: "A member serves a read without asking the leader.",
  },
];

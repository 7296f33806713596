/** The bugs that `pnpm sim --planted --bulk` has to find. */
import { inPart, type PlantedBug } from "./planted-bug.js";

const ROUTING = "apps/node/src/routing/put-run.ts";

export const BULK_BUGS: readonly PlantedBug[] = inPart("bulk", [
  {
    name: "failed-put-of-a-run-is-acknowledged",
    file: ROUTING,
    before: "requests.resumePut(target, put.body, failed, put.scope)",
    after: "({ revision: 1, shard })",
    needs: ["isolation", "partition"],
  },
  {
    name: "abandoned-run-counts-as-not-applied",
    file: "packages/client/src/call/put-run.ts",
    before: "await attempts.recover(error, route);",
    after: 'if (scope.end) throw attempts.ended("queued"); await attempts.recover(error, route);',
    needs: ["frozen leader"],
  },
  {
    name: "put-overtakes-a-forwarded-run",
    file: ROUTING,
    before: "if (proposed === undefined) {",
    after: "if ((await proposed) === undefined) {",
  },
]);

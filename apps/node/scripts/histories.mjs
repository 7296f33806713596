/**
 * Judges update, take and mirror on a cluster under faults; see test/histories/main.ts. After a build:
 *
 *   node scripts/histories.mjs [--seconds 60] [--seed N]
 */
import { runCluster } from "./run-cluster.mjs";

await runCluster("histories");

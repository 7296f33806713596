/** Runs the demos named as arguments, or all of them. Each result that they print is asserted. */
import { runSuite } from "../harness/suite.js";
import { concurrentCarts } from "./concurrent-carts.js";
import { lostNode } from "./lost-node.js";
import { partition } from "./partition.js";
import { runDemos } from "./stage.js";
import { staleReplica } from "./stale-replica.js";

const DEMOS = new Map([
  ["lost-node", lostNode],
  ["concurrent-carts", concurrentCarts],
  ["partition", partition],
  ["stale-replica", staleReplica],
]);

const names = process.argv.slice(2);
if (!names.every((name) => DEMOS.has(name))) {
  process.stderr.write(`usage: npm run demo -- [${[...DEMOS.keys()].join("|")}]\n`);
  process.exit(names.includes("--help") ? 0 : 2);
}

// Variables meant for another cluster must not configure these servers and clients.
for (const name of Object.keys(process.env)) {
  if (name.startsWith("TITAN_")) delete process.env[name];
}

const demos = [...DEMOS].flatMap(([name, demo]) =>
  names.length === 0 || names.includes(name) ? demo : [],
);
await runSuite({ success: "\nEvery result was as expected." }, () => runDemos(demos));

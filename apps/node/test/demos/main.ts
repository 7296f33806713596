/** Runs the demos named as arguments, or all of them. Each result that they print is asserted. */
import { runSuite } from "../support/process-suite.js";
import { concurrentCarts } from "./concurrent-carts.js";
import { lostNode } from "./lost-node.js";
import { partition } from "./partition.js";
import { runDemo } from "./stage.js";
import { staleReplica } from "./stale-replica.js";

const DEMOS = new Map([
  ["lost-node", lostNode],
  ["concurrent-carts", concurrentCarts],
  ["stale-replica", staleReplica],
  ["partition", partition],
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

await runSuite({ success: "\nEvery result was as expected." }, async () => {
  const problems: string[] = [];
  for (const [name, demo] of DEMOS) {
    if (names.length === 0 || names.includes(name)) problems.push(...(await runDemo(demo)));
  }
  return problems;
});

/** `bench:cluster`: compares Titan's server with other stores on this machine. */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeEnvironment, ROOT, toCheckout } from "../checkout.js";
import { chosen, createDataDirectory, positive, readFlags } from "../command.js";
import { PAIRED_COLUMNS, table } from "../figures.js";
import { Comparison } from "./comparison.js";
import { bursts } from "./parts/bursts.js";
import { client } from "./parts/client.js";
import { collections } from "./parts/collections.js";
import { command } from "./parts/command.js";
import { distantClient } from "./parts/distant-client.js";
import { distantNodes } from "./parts/distant-nodes.js";
import { documents } from "./parts/documents.js";
import { failover } from "./parts/failover.js";
import { feeds } from "./parts/feeds.js";
import { follow } from "./parts/follow.js";
import { listings } from "./parts/listings.js";
import { live } from "./parts/live.js";
import { newProcesses } from "./parts/new-processes.js";
import { plainGrpc, plainHttp } from "./parts/plain-grpc.js";
import { queue } from "./parts/queue.js";
import { quorum } from "./parts/quorum.js";
import { readOnly } from "./parts/read-only.js";
import { restart } from "./parts/restart.js";
import { scaleOut } from "./parts/scale-out.js";
import { shop, shopMix } from "./parts/shop.js";
import { sizing } from "./parts/sizing.js";
import { split } from "./parts/split.js";
import { transactions } from "./parts/transactions.js";
import { watchDelivery } from "./parts/watch-delivery.js";
import { etcdVersion } from "./servers/etcd.js";
import { type Part, type Sampler, Stage } from "./stage.js";

const PARTS = new Map<string, Part>([
  // These two parts measure the state of this process, so they run before the others.
  ["new-processes", newProcesses],
  ["sizing", sizing],
  ["client", client],
  ["listings", listings],
  ["live", live],
  ["watch-delivery", watchDelivery(1)],
  ["watch-fleet", watchDelivery(100)],
  ["plain-grpc", plainGrpc],
  ["plain-http", plainHttp],
  ["transactions", transactions],
  ["collections", collections],
  ["feeds", feeds],
  ["bursts-store", bursts("store", 100_000)],
  ["bursts-shared", bursts("shared", 100_000)],
  ["bursts", bursts("cluster", 5_000)],
  ["bursts-processes", bursts("cluster", 5_000, 4)],
  ["distant-client", distantClient],
  ["distant-nodes", distantNodes],
  ["shop", shop],
  ["shop-mix", shopMix],
  ["queue", queue],
  ["read-only", readOnly],
  ["documents", documents],
  ["command", command],
  ["restart", restart],
  ["failover", failover],
  ["quorum", quorum],
  ["split", split],
  ["follow", follow],
  ["scale-out", scaleOut],
]);

const USAGE = `npm run bench:cluster -- [options]
Prints Markdown tables; see docs/benchmarks.md.
  --parts a,b      any of ${[...PARTS.keys()].join(", ")} [all]
  --rounds n       number of interleaved rounds; medians are reported [3]
  --seconds s      duration of one measurement [1]
  --trials n       number of failovers [20]
  --records n      records or keys in the parts sizing, feeds, restart, split and follow [100000]
  --before dir     compare with another built checkout instead of other stores
  --directory d    data directory, on the disk to measure [the temporary directory]
  --no-etcd        skip etcd and all other stores`;

const flags = readFlags(USAGE, {
  parts: (given) => chosen("part", [...PARTS.keys()], given),
  before: (given) => given && toCheckout(given),
  rounds: (given = "3") => positive("rounds", given),
  seconds: (given = "1") => positive("seconds", given),
  trials: (given = "20") => positive("trials", given),
  records: (given = "100000") => positive("records", given),
  "no-etcd": Boolean,
  directory: (given = tmpdir()) => given,
});
const ms = flags.seconds * 1_000;
const dataDirectory = createDataDirectory(flags.directory);
const wantsPeers = !flags["no-etcd"] && !flags.before;
const etcd = wantsPeers ? etcdVersion() : undefined;
const checkouts = flags.before ? [ROOT, flags.before] : [ROOT];

async function run(part: Part, checkout: string, sampler: Sampler) {
  const directory = await mkdtemp(join(dataDirectory, "part-"));
  const peers = { wantsPeers, hasEtcd: etcd !== undefined };
  const stage = new Stage({ ...flags, ms, checkout, checkouts, directory, sampler, ...peers });
  try {
    return await part(stage);
  } finally {
    await stage.close();
    await rm(directory, { recursive: true, force: true });
  }
}

console.log(`${describeEnvironment()}${etcd === undefined ? "" : `, etcd ${etcd}`}\n`);
for (const name of flags.parts) {
  const part = PARTS.get(name) as Part;
  console.log(`## ${name}\n`);
  if (flags.before) {
    const comparison = new Comparison();
    await Promise.all([
      run(part, ROOT, comparison.samplerOf("now")),
      run(part, flags.before, comparison.samplerOf("before")),
    ]);
    const head = ["Workload", "Metric", "Before", "Now", ...PAIRED_COLUMNS];
    console.log(`${table(head, comparison.rows(name))}\n`);
  } else {
    console.log(`${await run(part, ROOT, (_, sample) => sample())}\n`);
  }
}
process.exit(0);

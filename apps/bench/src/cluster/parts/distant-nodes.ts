/** Transfers between nodes that are far from each other. They have one shard, which is the worst case. */
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { importFrom } from "../../checkout.js";
import { pick } from "../../load.js";
import { Titan, type TitanNode } from "../servers/titan.js";
import {
  atDistance,
  LARGE_VALUE,
  positionNow,
  ROWS,
  ROWS_BYTES,
  rateOf,
  rateOfCalls,
  rateOfRows,
  watchRows,
  writeRows,
} from "../transfers.js";

const CALLERS = 16;
const { prefix } = ROWS;

export const distantNodes = atDistance(async ({ stage, delayMs, record }) => {
  const { checkout, directory } = stage.settings;
  const { backup } = await importFrom(checkout, "packages/client/dist/backup/index.js");
  const titan = await Titan.start(stage, ["--shards", "1"], 3, true);
  const leader = await titan.busiestNode();
  await titan.join();
  for (const from of titan.nodes.keys())
    for (const to of titan.nodes.keys()) titan.cluster.network.delay(from, to, delayMs);
  // The fourth node has no replica, so it forwards every call.
  const spare = pick(titan.nodes, 3);
  const client = await titan.connect({ endpoints: [spare.address], discovery: false });
  const follower = titan.nodes.find((node) => node !== leader) as TitanNode;
  const from = await positionNow(client);

  await follower.process.kill();
  await record("Forwarded `putMany`", () => rateOf(ROWS_BYTES, () => writeRows(client)));
  await record("Catch-up of a follower", () =>
    rateTo(titan, follower, () => follower.process.start()),
  );
  await record("Forwarded scan", () => rateOfRows(client.entries({ prefix })));
  await record("Forwarded watch", () => rateOfRows(watchRows(client, from)));
  const target = await mkdtemp(join(directory, "backup-"));
  await record("Forwarded backup", () => rateOf(ROWS_BYTES, () => backup(client, target)));
  await record("Forwarded puts", () =>
    rateOfCalls((at) => client.put(`${at}`, LARGE_VALUE), CALLERS),
  );
  await record("Forwarded gets", () => rateOfCalls((at) => client.get(`${at}`), CALLERS));

  await client.admin.createKeyspace("quorum", { quorum: true });
  const quorum = client.view({ keyspace: "quorum" });
  await record("`putMany` in a quorum keyspace", () => rateOf(ROWS_BYTES, () => writeRows(quorum)));
  await record("Scan of a quorum keyspace", () => rateOfRows(quorum.entries({ prefix })));
  await client.admin.dropKeyspace("quorum");

  const replace = () => leader.administration.leave({ nodeId: follower.id });
  await record("Copy of a replica", () => rateTo(titan, spare, replace));
});

/**
 * Measures the rate at which the rows reach a node. It times only the span from 10 % to 90 % of the
 * bytes, because `begin` takes effect after a delay.
 */
async function rateTo(titan: Titan, node: TitanNode, begin: () => unknown): Promise<number> {
  const delivered = () => titan.cluster.network.deliveredBytes(titan.nodes.indexOf(node));
  const before = delivered();
  const signal = AbortSignal.timeout(120_000);
  const reach = async (share: number): Promise<void> => {
    while (delivered() - before < share * ROWS_BYTES) await sleep(2, undefined, { signal });
  };
  await begin();
  await reach(0.1);
  return rateOf(0.8 * ROWS_BYTES, () => reach(0.9));
}

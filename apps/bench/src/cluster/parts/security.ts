/** What TLS and access control cost: two clusters of Titan and two of etcd, asked in turn. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { TestAuthority, type TestNodeFiles } from "@titan/testkit";
import { fixed, median, table } from "../../figures.js";
import { loadsOf, measure, pick, type Store, worksOf } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { hasTls, Titan } from "../servers/titan.js";
import type { Cell, Part, Stage } from "../stage.js";

/** Puts come first, so that the gets find their keys. */
const LOADS = loadsOf(["put", "get"], [256, 64, 1]);
/** Six nodes on few cores take long to compile their hot code. */
const WARM_UP_MS = 5_000;
/** Short turns let both clusters of Titan meet the same drift in the machine's speed. */
const TURNS = 8;

export const security: Part = async (stage) => {
  const { checkouts, directory, rounds, ms } = stage.settings;
  const isSecurable = checkouts.length === 1 || checkouts.every(hasTls);
  if (!isSecurable) console.error("skipping the secured cluster: one of the commits has no TLS");
  const files = await (await TestAuthority.create(directory)).node();
  const titans = Object.entries({
    Titan: worksOf(await (await Titan.start(stage)).connect()),
    ...(isSecurable && { "Titan, secured": worksOf(await startSecured(stage, files)) }),
  });
  const etcds = { etcd: await Etcd.start(stage), "etcd, secured": await Etcd.start(stage, files) };
  await etcds["etcd, secured"]?.enableAccessControl("key");
  for (const { work, callers } of LOADS) {
    for (const [, works] of titans) await measure(works[work], callers, WARM_UP_MS);
  }
  const stores = [...titans.map(([store]) => store), ...Object.keys(etcds)];
  const rows = [];
  for (const { work, callers, name } of LOADS) {
    const ours = titans.map(
      ([store, works]): Cell => [
        `${name}, ${store}`,
        () => measure(works[work], callers, ms / TURNS),
      ],
    );
    await stage.interleave(ours, rounds * TURNS);
    const theirs = Object.entries(etcds).flatMap(([store, etcd]): Cell[] =>
      etcd ? [[`${name}, ${store}`, () => etcd.measure(work, callers, 500)]] : [],
    );
    await stage.interleave(theirs);
    const [open, secured] = [stage.all(`${name}, Titan`), stage.all(`${name}, Titan, secured`)];
    const kept = median(secured.map((rate, turn) => rate / pick(open, turn)));
    const etcdRatio = median(secured) / stage.median(`${name}, etcd, secured`);
    const figures = stores.map((store) => stage.describe(`${name}, ${store}`));
    rows.push([work, callers, ...figures, fixed(kept, 2), fixed(etcdRatio, 2)]);
  }
  return table(
    ["Workload", "Callers", ...stores, "Titan: secured ÷ unsecured", "Secured: Titan ÷ etcd"],
    rows,
  );
};

/** An administrator would skip the check of each key, so the load runs as an ordinary user. */
async function startSecured(stage: Stage, files: TestNodeFiles): Promise<Store> {
  const tokenFile = join(stage.settings.directory, "root.token");
  const config = join(stage.settings.directory, "secured.json");
  await writeFile(tokenFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  await writeFile(config, JSON.stringify({ ...files, rootTokenFile: tokenFile }));
  const titan = await Titan.start(stage, ["--config", config]);
  const tls = { caFile: files.tlsCaFile };
  const root = await titan.connect({ tls, tokenFile });
  await root.access.grantRole("bench", [
    { permission: "read", prefix: "key" },
    { permission: "write", prefix: "key" },
  ]);
  await root.access.createUser("bench", { roles: ["bench"] });
  const { token } = await root.access.createToken("bench");
  await root.close();
  return titan.connect({ tls, token });
}

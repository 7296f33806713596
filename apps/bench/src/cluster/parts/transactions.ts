/** Transfers between two accounts, compared with the STM of the etcd3 package. */
import { Bank, OPENING_BALANCE, type Transfer, transferIn } from "../../bank.js";
import { table } from "../../figures.js";
import { measure, pick, repeat, type Store } from "../../load.js";
import { Etcd } from "../servers/etcd.js";
import { connectEtcd3 } from "../servers/npm-clients.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const CALLERS = { low: [1, 16, 64, 256], high: [16, 64] } as const;
const CONTENTIONS = ["low", "high"] as const;

interface Subject {
  readonly name: string;
  readonly store: Store;
  readonly transfer: Transfer;
}

export const transactions: Part = async (stage) => {
  const titan = await Titan.start(stage);
  const grown = await Titan.start(stage, ["--shards", "16"]);
  await Promise.all([titan.leaders(), grown.leaders()]);
  const [db, spread] = [await titan.connect(), await grown.connect()];
  const subjects: Subject[] = [
    { name: "Titan", store: db, transfer: transferIn(db) },
    { name: "Titan, 16 shards", store: spread, transfer: transferIn(spread) },
  ];
  const etcd = await Etcd.start(stage);
  if (etcd !== undefined) {
    const store = connectEtcd3(stage, [(await etcd.leader()).address]);
    subjects.push({ name: "etcd", store, transfer: store.transfer });
  }
  const cells: Cell[] = [];
  const checks: (() => Promise<void>)[] = [];
  for (const contention of CONTENTIONS) {
    for (const { name, store, transfer } of subjects) {
      const bank = new Bank(contention);
      const keys = bank.keys.map((key) => Buffer.from(key));
      const call = () => bank.run(transfer);
      const check = async (at: number) => bank.check(at, await store.get(pick(keys, at)));
      await repeat((at) => store.put(pick(keys, at), OPENING_BALANCE), 256, keys.length);
      for (const callers of CALLERS[contention]) {
        const run = () => measure(call, callers, stage.settings.ms);
        cells.push([`${contention} ${callers}, ${name}`, run]);
      }
      checks.push(() => repeat(check, 256, keys.length));
    }
  }
  await stage.warmUp(cells);
  await stage.interleave(cells);
  for (const check of checks) await check();

  const names = subjects.map(({ name }) => name);
  const rows = CONTENTIONS.flatMap((contention) =>
    CALLERS[contention].map((callers) => {
      const label = (name: string): string => `${contention} ${callers}, ${name}`;
      const figures = names.map((name) => stage.describe(label(name)));
      return [contention, callers, ...figures, stage.ratio(label("Titan"), label("etcd"))];
    }),
  );
  return table(["Contention", "Callers", ...names, "Titan ÷ etcd"], rows);
};

/** A small query in a transaction, with and without `readOnly`. */
import { table } from "../../figures.js";
import { type Call, measure, measureOpen, VALUE, worksOf } from "../../load.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const RECORDS = 5_000;
const GROUPS = 50;
const LOADS = [0, 200].flatMap((puts) => [1, 16].map((callers) => ({ puts, callers })));

export const readOnly: Part = async (stage) => {
  const titan = await Titan.start(stage);
  await titan.leaders();
  const db = await titan.connect();
  const records = Array.from({ length: RECORDS }, (_, at) => `record:${at}`);
  await db.putMany(records.map((key) => [key, VALUE] as const));
  await db.putMany(
    records.map((key, at) => [`by:${at % GROUPS}:${at}`, Buffer.from(key)] as const),
  );
  const query =
    (isReadOnly: boolean): Call =>
    (at) =>
      db.transaction(
        async (tx) => {
          const keys: Uint8Array[] = [];
          const range = { prefix: `by:${at % GROUPS}:`, reverse: true, limit: 10 };
          for await (const { value } of tx.entries(range)) keys.push(value);
          const found = (await tx.getMany(keys)).filter((value) => value !== undefined);
          if (found.length !== range.limit) throw new Error("a query has missed records");
        },
        { readOnly: isReadOnly },
      );
  const ms = 4 * stage.settings.ms;
  const cells = LOADS.flatMap(({ puts, callers }) =>
    [false, true].map((isReadOnly): Cell => {
      const run = async () => {
        const writing = measureOpen(worksOf(db).put, puts, ms);
        return (await Promise.all([measure(query(isReadOnly), callers, ms), writing]))[0];
      };
      return [`${puts} ${callers}, ${isReadOnly ? "readOnly" : "ordinary"}`, run];
    }),
  );
  await stage.warmUp(cells);
  await stage.interleave(cells);
  const rows = LOADS.map(({ puts, callers }) => {
    const [ours, other] = [`${puts} ${callers}, readOnly`, `${puts} ${callers}, ordinary`];
    return [puts, callers, stage.describe(ours), stage.describe(other), stage.ratio(ours, other)];
  });
  return table(
    ["Puts per second", "Callers", "`readOnly`", "Ordinary", "`readOnly` ÷ ordinary"],
    rows,
  );
};

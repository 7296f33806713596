/** A process that makes many transactions or collection calls, all at once or through a pool. */
import { Bitcask, type KeyValueStore } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { TitanClient } from "@titan/client";
import { openCollection, unchecked } from "@titan/collections";
import { type Call, repeat } from "../../load.js";
import { serve } from "../../processes.js";

export type Setup =
  | { readonly backend: "store" | "shared"; readonly directory: string }
  | { readonly backend: "cluster"; readonly endpoints: readonly string[] };

export type Work = keyof Awaited<ReturnType<typeof prepare>>;

type Db = KeyValueStore<number>;
type Row = { id: number; email: string; team: number; likes: number };

const TEAMS = 100;

function open(setup: Setup): Db | Promise<Db> {
  const options = { values: "json" } as const;
  if (setup.backend === "cluster")
    return new TitanClient<number>({ ...options, endpoints: setup.endpoints });
  if (setup.backend === "shared") return openShared<number>(setup.directory, options);
  return Bitcask.open<number>(setup.directory, options);
}

/** All processes of one measurement use the same `name`, and so the same hot keys. */
async function prepare(db: Db, name: string) {
  const rows = await openCollection(db, name, {
    schema: unchecked<Row>(),
    key: "id",
    indexes: { email: { fields: ["email"], unique: true }, team: { fields: ["team"] } },
  });
  const rowOf = (id: number): Row => ({
    id,
    email: `${id}@example.com`,
    team: Math.abs(id) % TEAMS,
    likes: 0,
  });
  const numbers = Array.from({ length: 10 * TEAMS }, (_, at) => at);
  await rows.putMany(numbers.map((at) => rowOf(-1 - at)));
  await db.putMany(numbers.map((at) => [`${name}:list:${at % TEAMS}:${at}`, at]));
  const transfer = (from: string, to: string): Promise<void> =>
    db.transaction(async (tx) => {
      const [source = 0, target = 0] = await tx.getMany([from, to]);
      tx.put(from, source - 1);
      tx.put(to, target + 1);
    });
  const account = (id: number | string): string => `${name}:account:${id}`;
  return {
    inserts: (at) => rows.insert(rowOf(at)),
    "updates of one record": () =>
      rows.update(-1, (row) => row && { ...row, likes: row.likes + 1 }),
    "index queries": (at) => rows.by.team.list({ prefix: [at % TEAMS] }),
    "transfers between distinct keys": (at) => transfer(account(2 * at), account(2 * at + 1)),
    "transfers from one account": (at) => transfer(account("bank"), account(at)),
    "transactions that read a range": (at) =>
      db.transaction(async (tx) => {
        let sum = 0;
        for await (const { value } of tx.entries({ prefix: `${name}:list:${at % TEAMS}:` }))
          sum += value;
        tx.put(account(at), sum);
      }),
    "read-only transactions": (at) =>
      db.transaction((tx) => tx.getMany([account(at), `${name}:list:0:0`]), { readOnly: true }),
  } satisfies Record<string, Call>;
}

type Order =
  | { readonly name: string }
  | {
      readonly work: Work;
      readonly first: number;
      readonly calls: number;
      readonly callers: number;
    };

/**
 * Starts the worker. A message with a `name` prepares the data. Any other message runs calls, and
 * returns the error messages of those that failed.
 */
export async function start(setup: Setup) {
  const db = await open(setup);
  let works: Record<Work, Call> | undefined;
  return async (order: Order): Promise<string[]> => {
    const errors: string[] = [];
    if ("name" in order) works = await prepare(db, order.name);
    else {
      const call = async (at: number): Promise<unknown> =>
        works?.[order.work](order.first + at).catch((error: Error) => errors.push(error.message));
      await repeat(call, order.callers, order.calls);
    }
    return errors;
  };
}

serve(start);

/** Accounts with a constant total. Transfers use `txn`, so that released clients can make them. */
import type { TitanClient } from "@titan/client";

export const ACCOUNTS: string[] = Array.from({ length: 40 }, (_, at) => `account/${at}`);
export const TOTAL: number = 1000 * ACCOUNTS.length;
const MAX_ROUNDS = 20_000;

export function openAccounts(client: TitanClient): Promise<unknown> {
  return client.batch(ACCOUNTS.map((key) => ({ type: "put", key, value: "1000" })));
}

export async function totalOf(
  entries: AsyncIterable<{ value: string | Uint8Array }>,
): Promise<number> {
  let total = 0;
  for await (const { value } of entries) total += Number(Buffer.from(value).toString());
  return total;
}

/** Rejects if a transfer fails, or none commits while `work` runs. */
export async function duringTransfers(
  client: TitanClient,
  work: () => Promise<unknown>,
): Promise<void> {
  const state = { round: 0, committed: 0, isOver: false };
  const run = async (): Promise<void> => {
    while (!state.isOver && state.round < MAX_ROUNDS) {
      if (await transfer(client, state.round++)) state.committed += 1;
    }
  };
  await Promise.all([
    work().finally(() => (state.isOver = true)),
    ...Array.from({ length: 6 }, run),
  ]);
  if (state.committed === 0) throw new Error("no transfer committed");
}

/** One account pays two others. */
async function transfer(client: TitanClient, round: number): Promise<boolean> {
  const keys = [0, 1 + (round % 7), 8 + (round % 13)].map(
    (step) => ACCOUNTS[(3 * round + step) % ACCOUNTS.length]!,
  );
  const entries = await Promise.all(keys.map((key) => client.getEntry(key)));
  const changes = [-3, 1, 2].map((share) => share * (1 + (round % 17)));
  const { succeeded } = await client.txn({
    if: keys.map((key, at) => ({ key, revision: entries[at]!.revision })),
    then: keys.map((key, at) => ({
      type: "put",
      key,
      value: `${Number(entries[at]!.value) + changes[at]!}`,
    })),
  });
  return succeeded;
}

export { transfer };

/** Measures transfers through proxies that add a round trip of 30 ms. */
import { randomBytes } from "node:crypto";
import type { TitanClient } from "@titan/client";
import { fixed, table } from "../figures.js";
import { type Call, repeat } from "../load.js";
import type { Part, Stage } from "./stage.js";

const MIB = 1024 * 1024;
export const LARGE_VALUE = randomBytes(500 * 1024);
/** The rows that are scanned, watched and copied. */
export const ROWS = { prefix: "row:", count: 12_288, valueBytes: 4096 };
export const ROWS_BYTES = ROWS.count * ROWS.valueBytes;
const ROUND_TRIP_MS = 30;
const BATCH_ROWS = 128;

export type Client = TitanClient<Uint8Array>;

export interface Transfers {
  readonly stage: Stage;
  /** The delay in each direction. */
  readonly delayMs: number;
  /** @param run returns MiB per second */
  readonly record: (title: string, run: () => Promise<number>) => Promise<void>;
}

export function atDistance(measure: (transfers: Transfers) => Promise<void>): Part {
  return async (stage) => {
    const record: Transfers["record"] = (title, run) =>
      stage.sample(title, async () => ({ opsPerSecond: await run() }));
    for (let round = 0; round < stage.settings.rounds; round += 1) {
      await measure({ stage, delayMs: ROUND_TRIP_MS / 2, record });
      await stage.close();
    }
    const rows = [...stage.samples.keys()].map((title) => [title, fixed(stage.median(title), 1)]);
    return table(["Transfer", "MiB per second"], rows);
  };
}

export async function rateOf(bytes: number, run: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await run();
  return (1_000 * bytes) / MIB / (performance.now() - startMs);
}

/** The rate of calls that each carry {@link LARGE_VALUE}, on a connection that is in use. */
export async function rateOfCalls(call: Call, callers: number): Promise<number> {
  const count = 8 + 4 * callers;
  await repeat(call, 1, 3);
  return rateOf(count * LARGE_VALUE.length, () => repeat(call, callers, count));
}

export function rateOfRows(rows: AsyncIterable<unknown>): Promise<number> {
  return rateOf(ROWS_BYTES, async () => {
    let count = 0;
    for await (const _ of rows) if ((count += 1) === ROWS.count) return;
    throw new Error(`only ${count} of ${ROWS.count} rows have arrived`);
  });
}

export function writeRows(client: Pick<Client, "putMany">): Promise<void> {
  const rowOf = (at: number) => ({ key: ROWS.prefix + at, value: randomBytes(ROWS.valueBytes) });
  const write: Call = (batch) =>
    client.putMany(Array.from({ length: BATCH_ROWS }, (_, at) => rowOf(batch * BATCH_ROWS + at)));
  return repeat(write, 8, ROWS.count / BATCH_ROWS);
}

/** Reads the puts of the rows from the history, by a position from before they were written. */
export async function* watchRows(client: Client, from: Awaited<ReturnType<typeof positionNow>>) {
  for await (const event of client.watch({ prefix: ROWS.prefix, from })) {
    if (event.type === "put") yield event;
  }
}

export async function positionNow(client: Client) {
  const watch = client.watch({ prefix: ROWS.prefix });
  for await (const { type } of watch) if (type === "progress") break;
  return watch.position;
}

/** What the tests run inside Chromium and workerd. It imports nothing of Node.js. */
import { type ClientOptions, isClientError, TitanClient } from "@titan/client/fetch";
import { BEHAVIOURS } from "../../../../packages/client/test/testing/behaviours/all-behaviours.js";
import type { Behaviour } from "../../../../packages/client/test/testing/behaviours/behaviour.js";

export const timeoutMs = 120_000;
export const range = (length: number) => Array.from({ length }, (_, at) => at);

export function connect(
  url: string,
  options: Partial<ClientOptions<"string", "string">> = {},
): TitanClient {
  return new TitanClient({ url, timeoutMs, ...options });
}

/** The form in which results leave the runtime, and in which they are compared. */
export function toJson(result: unknown): string {
  return JSON.stringify(result ?? null, (_name, value: unknown) => {
    if (value instanceof Uint8Array) return { bytes: [...value] };
    if (value instanceof Map || value instanceof Set) return { items: [...value] };
    return typeof value === "bigint" ? { bigint: String(value) } : value;
  });
}

/** Watches come first: one of their cases needs shards on which no earlier case's keys expire. */
export const CASES: readonly (Behaviour & { readonly prefix: string })[] = [...BEHAVIOURS]
  .reverse()
  .flatMap(([what, cases]) =>
    cases.map((one, at) => ({ ...one, prefix: `${what.replaceAll(" ", "-")}-${at}-` })),
  );

export const SCENARIOS = {
  behaviour(client: TitanClient, at: string): Promise<unknown> {
    const { run, prefix } = CASES[Number(at)]!;
    return run({ client, prefix, passTime: () => Promise.resolve() });
  },

  async increment(client: TitanClient, key: string) {
    try {
      return (await client.increment(key)).value;
    } catch (error) {
      return isClientError(error) ? { code: error.code, outcome: error.outcome } : String(error);
    }
  },

  /** The last transaction begins outside the callback that wakes it, so it is not nested. */
  async nesting(client: TitanClient, key: string) {
    const inner = (independent = false) =>
      client
        .transaction((tx) => tx.put(key, "v"), { independent })
        .then(
          () => "ok",
          (error: { reason: string }) => error.reason,
        );
    let wake = (): void => undefined;
    const outside = new Promise<void>((resolve) => (wake = resolve)).then(() => inner());
    return client.transaction(async (tx) => {
      const atOnce = await inner();
      await tx.get(`${key}-read`);
      wake();
      return Promise.all([Promise.resolve(atOnce), inner(), inner(true), outside]);
    });
  },

  createKeyspace: (client: TitanClient, name: string) => client.admin.createKeyspace(name),

  /** Uses each part of the client in which calls can queue behind each other. */
  async contend(client: TitanClient, key: string) {
    await client.update(`${key}-update`, (count = "0") => String(Number(count) + 1));
    await client.transaction(async (tx) => {
      tx.put(`${key}-tx`, String(Number((await tx.get(`${key}-tx`)) ?? 0) + 1));
    });
    await using lock = await client.lock(`${key}-lock`);
    await client.put(`${key}-locked`, String(Number((await client.get(`${key}-locked`)) ?? 0) + 1));
    return lock.signal.aborted;
  },

  /** Leaves calls in flight when the request ends. */
  async abandon(client: TitanClient, key: string) {
    const never = new Promise<never>(() => undefined);
    const ignore = (call: Promise<unknown>) => void call.catch(() => undefined);
    ignore(client.transaction(async (tx) => tx.put(`${key}-unused`, "v")));
    await client.scan({ prefix: key, pageSize: 1 })[Symbol.asyncIterator]().next();
    await client.watch({ prefix: key }).next();
    await new Promise<void>((entered) => {
      ignore(client.update(`${key}-update`, () => (entered(), never)));
    });
  },

  /** More watches and paused scans than a browser has connections, and calls beside them. */
  async manyStreams(client: TitanClient, prefix: string) {
    await client.putMany(range(200).map((at) => [`${prefix}/${at}`, "v".repeat(50_000)] as const));
    const watches = range(40).map((at) => client.watch({ key: `${prefix}-${at}` }));
    const scans = range(10).map(() =>
      client.scan({ prefix: `${prefix}/` })[Symbol.asyncIterator](),
    );
    await Promise.all([...watches, ...scans].map((stream) => stream.next()));
    const values = watches.map(async (watch, at) => {
      await client.put(`${prefix}-${at}`, String(at));
      for await (const event of watch) if (event.type === "put") return Number(event.value);
      return undefined;
    });
    return Promise.all(values);
  },

  /** The parts that stand in for Node's `Buffer`, `crypto` and `util`. */
  async portableParts(client: TitanClient, name: string) {
    await client.access.createUser(name);
    const { token } = await client.access.createToken(name);
    const json = client.withValues("json");
    const refusal = await json.put(name, new Map() as never).catch((error: Error) => error.name);
    await json.put(`${name}/é`, { list: [1, "😀"] });
    await using mirror = await json.mirror({ prefix: name });
    return { token, refusal, mirrored: mirror.get(`${name}/é`) };
  },
};

export type Scenario = keyof typeof SCENARIOS;

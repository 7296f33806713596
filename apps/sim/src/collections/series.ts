/** One schedule, which several clients define, and whose occurrences must each get at most one job. */
import type { CallOptions, TitanClient } from "@titan/client";
import type { JobContext, Queue } from "@titan/collections/queue";
import type { SimClient } from "../cluster/sim-client.js";
import { waitUntil } from "./background-task.js";

export const SERIES = "series";
/** Both occur only in even seconds. */
const EXPRESSIONS = ["*/2 * * * * *", "0-58/2 * * * * *"];
const PERIOD_MS = 2_000;

type Open = (sdk: TitanClient, options?: CallOptions) => Promise<Queue<string>>;

export class Series {
  readonly #open: Open;
  /** The ID of the job of each occurrence. */
  readonly #ids = new Map<number, string>();

  constructor(open: Open) {
    this.#open = open;
  }

  /** Defines the schedule, as a program does at each start. */
  async define(client: SimClient): Promise<void> {
    const cron = client.random.pick(EXPRESSIONS);
    await client.call(`schedule ${cron}`, async (sdk, options) =>
      (await this.#open(sdk, options)).schedule(SERIES, SERIES, { ...options, cron }),
    );
  }

  handle(client: SimClient, { id, occurrence }: JobContext): void {
    const timeMs = occurrence?.getTime() ?? Number.NaN;
    const rule = "one job for each occurrence";
    if (timeMs % PERIOD_MS !== 0) client.fail(rule, `the job ${id} has the occurrence ${timeMs}`);
    const first = this.#ids.get(timeMs) ?? id;
    if (first !== id) client.fail(rule, `the jobs ${first} and ${id} are both for ${timeMs}`);
    this.#ids.set(timeMs, id);
    client.cluster.count("collections: occurrences");
  }

  /** @param mustContinue whether a worker is left, and no clock has been set */
  async end(checker: SimClient, mustContinue: boolean): Promise<void> {
    const { size } = this.#ids;
    const exists = await checker.retryUntilOk("list schedules", async (sdk) => {
      const keys: string[] = [];
      for await (const { key } of (await this.#open(sdk)).schedules()) keys.push(key);
      return keys.includes(SERIES);
    });
    if (exists && mustContinue && !(await waitUntil(checker, () => this.#ids.size > size)))
      checker.fail("series continue", "the schedule adds no more jobs");
    await checker.retryUntilOk("end the schedule", async (sdk) =>
      (await this.#open(sdk)).cancel(SERIES),
    );
  }
}

/** A live query that stays open through the faults. Once writes stop, its page must equal `list`. */
import type { CallOptions, TitanClient } from "@titan/client";
import type { SimClient } from "../cluster/sim-client.js";
import { type Items, livePages, page, type Query } from "./actions.js";
import { BackgroundTask, waitUntil } from "./background-task.js";

type Open = (sdk: TitanClient, options: CallOptions) => Promise<Items>;

const LIST_EVERY_MS = 600;

export class LiveQuery {
  readonly #query: Query;
  readonly #open: Open;
  readonly #task: BackgroundTask<Items>;
  #lastPage = "no page";

  constructor(client: SimClient, collection: string, query: Query, open: Open) {
    const { cluster, random } = client;
    const name = `the live query "${collection} ${page(query).text}"`;
    const run = async (items: Items, signal: AbortSignal): Promise<void> => {
      for await (const text of livePages(items, query, signal)) {
        this.#lastPage = text;
        cluster.world.note(client.name, `${name} shows ${text}`);
        cluster.count("collections: live pages");
        // A slow reader skips pages, but not the last one.
        if (random.chance(0.3)) await client.sleep(random.between(0, 500));
      }
    };
    this.#query = query;
    this.#open = open;
    this.#task = new BackgroundTask(client, name, { open, run });
  }

  async check(checker: SimClient): Promise<void> {
    if (!this.#task.isRunning) return;
    const list = page(this.#query);
    let expected = "";
    // It lists each time, since a write that has timed out may still be applied.
    const isCurrent = async (): Promise<boolean> => {
      expected = await checker.retryUntilOk(list.text, async (sdk) =>
        list.run(await this.#open(sdk, {}), {}),
      );
      return this.#lastPage === expected;
    };
    if (!(await waitUntil(checker, isCurrent, LIST_EVERY_MS))) {
      const problem = `${this.#task.name} stays at ${this.#lastPage}, but list gives ${expected}`;
      checker.fail("last page is current", problem);
    }
    checker.cluster.count("collections: last pages checked");
  }

  stop(checker: SimClient): Promise<void> {
    return this.#task.stop(checker);
  }
}

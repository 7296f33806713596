/** A live query that stays open through the faults. Once writes stop, its value must be current. */
import type { CallOptions, TitanClient } from "@titan/client";
import type { SimClient } from "../cluster/sim-client.js";
import { BackgroundTask, waitUntil } from "./background-task.js";

/** A live page or function, opened through one SDK. Both methods give values as text. */
export interface Subject {
  follow(signal: AbortSignal): AsyncIterable<string>;
  /** Reads what the live query should show, by plain calls. */
  read(): Promise<string>;
}

type Open = (sdk: TitanClient, options: CallOptions) => Promise<Subject>;

const LIST_EVERY_MS = 600;

export class LiveQuery {
  readonly #text: string;
  readonly #open: Open;
  readonly #task: BackgroundTask<Subject>;
  #lastPage = "no page";

  constructor(client: SimClient, text: string, open: Open) {
    const { cluster, random } = client;
    const name = `the live query "${text}"`;
    const run = async (subject: Subject, signal: AbortSignal): Promise<void> => {
      for await (const shown of subject.follow(signal)) {
        this.#lastPage = shown;
        cluster.world.note(client.name, `${name} shows ${shown}`);
        cluster.count("collections: live pages");
        // A slow reader skips pages, but not the last one.
        if (random.chance(0.3)) await client.sleep(random.between(0, 500));
      }
    };
    this.#text = text;
    this.#open = open;
    this.#task = new BackgroundTask(client, name, { open, run });
  }

  async check(checker: SimClient): Promise<void> {
    if (!this.#task.isRunning) return;
    let expected = "";
    // It lists each time, since a write that has timed out may still be applied.
    const isCurrent = async (): Promise<boolean> => {
      expected = await checker.retryUntilOk(this.#text, async (sdk) =>
        (await this.#open(sdk, {})).read(),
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

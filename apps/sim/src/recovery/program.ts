/** A long-running command such as `titan backup --follow`, under a supervisor that restarts it. */
import type { TitanClient } from "@titan/client";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";

type Main = (sdk: TitanClient, options: MainOptions) => Promise<unknown>;

interface MainOptions {
  readonly signal: AbortSignal;
  readonly onWarning: (message: string) => void;
}

const RESTART_MS = 1_000;
const STOP_WITHIN_MS = 60_000;
/** The errors that a fault or a second copy of the program can cause. */
const EXPLAINED =
  /^(CLIENT_(UNAVAILABLE|TIMEOUT|OVERLOADED|RESOURCE_EXHAUSTED|FAILED_PRECONDITION)|BACKUP_(IO|SHARD_UNAVAILABLE)):|another (follower|restorer|writer)/;

/** Fails the run unless a fault explains the error. */
export function checkError(client: SimClient, error: unknown, alsoExplained?: RegExp): void {
  const { world, libraries } = client.cluster;
  const { isClientError, backups } = libraries;
  if (!isClientError(error) && !backups.isBackupError(error)) throw error;
  world.note(client.name, "ends", error);
  const text = `${error.code}: ${error.message}`;
  if (!EXPLAINED.test(text) && !alsoExplained?.test(text)) client.fail("errors", text);
}

export class Program {
  /** The current process. Each restart uses a new machine with a correct clock. */
  client: SimClient;
  readonly #cluster: SimCluster;
  readonly #name: string;
  readonly #main: Main;
  readonly #alsoExplained: RegExp | undefined;
  readonly #stopping = new AbortController();
  #starts = 0;
  #isEnded = false;

  constructor(cluster: SimCluster, name: string, main: Main, alsoExplained?: RegExp) {
    this.#cluster = cluster;
    this.#name = name;
    this.#main = main;
    this.#alsoExplained = alsoExplained;
    this.client = this.#start();
  }

  /** Kills the process, and starts a new one once `meanwhile` is done. */
  async restart(meanwhile: () => Promise<void>): Promise<void> {
    const { client } = this;
    client.process.kill();
    await meanwhile();
    if (!this.#isEnded && this.client === client) this.client = this.#start();
  }

  /** Stops the program gracefully, like SIGTERM. */
  async stop(): Promise<void> {
    const { client } = this;
    this.#isEnded = true;
    client.process.post(() => this.#stopping.abort());
    if (await this.#cluster.until(() => !client.isBusy, STOP_WITHIN_MS)) return;
    client.fail("stops", "it did not exit after SIGTERM");
  }

  kill(): void {
    this.#isEnded = true;
    this.client.process.kill();
  }

  #start(): SimClient {
    const cluster = this.#cluster;
    const client = new SimClient(cluster, `${this.#name}${++this.#starts}`);
    const { signal } = this.#stopping;
    const onWarning = (message: string): void => cluster.world.note(client.name, message);
    client.run(async () => {
      try {
        await this.#main(client.sdk, { signal, onWarning });
        await client.close();
      } catch (error) {
        if (error !== signal.reason) checkError(client, error, this.#alsoExplained);
        void this.restart(() => cluster.world.sleep(RESTART_MS));
      }
    });
    return client;
  }
}

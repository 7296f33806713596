import type { TitanClient, TitanClientOptions } from "@titan/client";
import type { ManagedProcess } from "@titan/testkit";

export const FOR_EVER_MS: number;

export class Release {
  /** Its row in the version table, from 0. */
  readonly position: number;
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows what it loads
  load<Module>(entry: string): Promise<Module>;
  connect(endpoints: string[], options?: TitanClientOptions): Promise<TitanClient>;
  startAlone(
    folder: string,
    id: string,
    flags: string[],
  ): Promise<{ node: ManagedProcess; endpoints: [string] }>;
}

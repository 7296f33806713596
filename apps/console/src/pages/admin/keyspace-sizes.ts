/** The sizes of the keyspaces that the user could drop. */
import { useSignal } from "@preact/signals";
import type { ResponseOf } from "../../model/api.js";
import { call } from "../../state/http.js";
import { overview } from "../../state/live.js";
import { type Query, useQuery } from "../../state/query.js";
import { keyspaces, may } from "../../state/session.js";

const MEASURE_EVERY_MS = 10_000;

export type Size = ResponseOf<"measureKeyspace">;

export function mayDrop(keyspace: string): boolean {
  return may("admin", keyspace, "");
}

/** Measures one keyspace at a time, since each is a scan. One that cannot be read has no size. */
export function useSizes(): { sizes: ReadonlyMap<string, Size>; measuring: Query<void> } {
  const sizes = useSignal<ReadonlyMap<string, Size>>(new Map());
  const names = keyspaces.value.map(({ name }) => name).filter(mayDrop);
  const measuring = useQuery(
    async (signal) => {
      let failure: Error | undefined;
      for (const keyspace of names) {
        const known = new Map(sizes.peek());
        try {
          known.set(keyspace, await call("measureKeyspace", { keyspace }, signal));
        } catch (error) {
          known.delete(keyspace);
          failure ??= error as Error;
        }
        if (signal.aborted) return;
        sizes.value = known;
      }
      if (failure !== undefined) throw failure;
    },
    [names.join()],
    () => overview.value && Math.floor(overview.value.atMs / MEASURE_EVERY_MS),
  );
  return { sizes: sizes.value, measuring };
}

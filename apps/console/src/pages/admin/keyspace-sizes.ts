/** The sizes of the keyspaces that the user could drop. */
import { useSignal } from "@preact/signals";
import type { ResponseOf } from "../../model/api.js";
import { call } from "../../state/http.js";
import { useQuery } from "../../state/query.js";
import { keyspaces, may } from "../../state/session.js";

export type Size = ResponseOf<"measureKeyspace">;

export function mayDrop(keyspace: string): boolean {
  return may("admin", keyspace, "");
}

/** Measures one keyspace at a time, since each is a scan. One that cannot be read has no size. */
export function useSizes(): ReadonlyMap<string, Size> {
  const sizes = useSignal<ReadonlyMap<string, Size>>(new Map());
  const names = keyspaces.value.map(({ name }) => name).filter(mayDrop);
  useQuery(
    async (signal) => {
      for (const keyspace of names) {
        const size = await call("measureKeyspace", { keyspace }, signal).catch(() => undefined);
        if (signal.aborted) return;
        const known = new Map(sizes.peek());
        if (size === undefined) known.delete(keyspace);
        else known.set(keyspace, size);
        sizes.value = known;
      }
    },
    [names.join()],
  );
  return sizes.value;
}

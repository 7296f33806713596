/** Rebuilds a collection that a repair of its store has marked, since it may have lost any key. */
import type { CallOptions } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import { type Context, isReadOnly, warnOnce } from "../records/context/context.js";
import { verify } from "./verify.js";

/** The value that a repair gives the key `NAME#unverified`. */
const REPAIRED = "repaired";

/** @throws CollectionError `COLLECTION_INCONSISTENT` if a rebuild is due and the program may only read */
export async function rebuildAfterRepair(context: Context, call: CallOptions): Promise<void> {
  const { store, layout, defaultTtl } = context;
  // A cluster replaces damaged data from its replicas, so its openings need no further request.
  if (!defaultTtl.isEmbedded || (await store.get(layout.unverifiedKey, call)) !== REPAIRED) return;
  const report = await verify(context, "rebuild", call).catch((cause: unknown) => {
    if (!isReadOnly(cause)) throw cause;
    const message = `a repair of the store has lost records, so the indexes of ${layout.name} may be wrong; open the collection once with write access, which rebuilds them`;
    throw new CollectionError("COLLECTION_INCONSISTENT", message, { cause });
  });
  const [first] = report.problems;
  if (first === undefined) return;
  const message = `after the repair of its store, ${layout.name} has problems that a rebuild cannot solve; verify() lists them. The first: ${first.message}`;
  warnOnce(context, REPAIRED, message);
}

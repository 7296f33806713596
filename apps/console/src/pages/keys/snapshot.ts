import type { RequestOf, ResponseOf } from "../../model/api.js";
import { call } from "../../state/http.js";

/** A key's state as the user saw it. Every write is conditional on that state. */
export type Snapshot = ResponseOf<"get"> & { readonly readAtMs: number };

export async function readKey(request: RequestOf<"get">, signal?: AbortSignal): Promise<Snapshot> {
  return { ...(await call("get", request, signal)), readAtMs: Date.now() };
}

export function conditionOf(
  seen: Snapshot | undefined,
): Pick<RequestOf<"put">, "revision" | "context"> {
  if (seen?.entry === undefined) return {};
  return seen.context === undefined ? { revision: seen.entry.revision } : { context: seen.context };
}

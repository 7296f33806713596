/** The options of `status()`. */

import type { CallOptions } from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import type { GetStatusRequest } from "@titan/proto";
import { CALL_OPTIONS } from "../../model/options.js";

export interface StatusOptions extends CallOptions {
  /** Adds where calls conflict and wait. Only administrators may ask for `"keys"`. */
  readonly contention?: "collections" | "keys" | undefined;
}

/** @throws TypeError for a wrong option */
export function statusRequest(options: StatusOptions | undefined): GetStatusRequest {
  checkOptions(options, { ...CALL_OPTIONS, contention: true }, "status()");
  const detail = options?.contention;
  if (detail === undefined) return {};
  if (detail === "collections") return { contention: true };
  if (detail === "keys") return { hotKeys: true };
  throw new TypeError('contention must be "collections" or "keys"');
}

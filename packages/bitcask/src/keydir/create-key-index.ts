import type { ResolvedOptions } from "../options.js";
import type { KeyIndex } from "./key-index.js";
import { Keydir } from "./keydir.js";

type IndexOptions = Pick<ResolvedOptions, "random" | "ordered" | "maxKeydirBytes">;

/** Makes the empty index that a store's options ask for. */
export function createKeyIndex({ random, ordered, maxKeydirBytes }: IndexOptions): KeyIndex {
  return new Keydir({ random }, { ordered, maxBytes: maxKeydirBytes });
}

/** The overloads of `api/signatures.ts`, for shared stores. */
import type { CreateView, OpenStore } from "../../api/signatures.js";
import type { Key } from "../../model/entries.js";
import type { SharedOptions } from "../settings.js";
import type { SharedBitcask } from "./shared-bitcask.js";

/** A store that was opened without `values` and `keys`. The defaults of its views are strings. */
export type SharedBytes = Omit<
  SharedBitcask<Uint8Array, Uint8Array, Uint8Array | string>,
  "view"
> & {
  readonly view: CreateSharedView<string, string, string>;
};

export interface Shared {
  readonly store: this extends { types: [infer V, infer K extends Key, infer W] }
    ? SharedBitcask<V, K, W>
    : never;
}

export type OpenShared = OpenStore<Shared, SharedOptions, SharedBytes>;
export type CreateSharedView<V, K extends Key, W> = CreateView<V, K, W, Shared>;

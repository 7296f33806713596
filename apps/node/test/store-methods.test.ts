/** A new call on keys does not compile until both embedded stores have a method of its name. */

import type { TypedBitcask } from "@titan/bitcask";
import type { SharedBitcask } from "@titan/bitcask/shared";
import { expectTypeOf, test } from "vitest";
import type { KvMethod } from "../src/calls/rpc/kv-calls.js";

/** The calls that only a cluster needs, or that the stores offer under another name. */
type Exempt = "openSession" | "closeSession" | "compareAndSet" | "commit";
type Common = Exclude<KvMethod, Exempt>;

test("the embedded stores implement every key-value method", () => {
  expectTypeOf<Pick<TypedBitcask, Common>[Common]>().toBeFunction();
  expectTypeOf<Pick<SharedBitcask, Common>[Common]>().toBeFunction();
});

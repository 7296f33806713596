/** The type check runs these assertions. */

import type { PutRequest, PutResponse } from "@titan/proto";
import { expectTypeOf, test } from "vitest";
import type { READ_RANGE } from "./access-rules.js";
import type { Calls, ContractHandlers, Unary } from "./calls.js";
import type { KvCallTable } from "./kv-calls.js";
import type { ENTRIES } from "./response-sizes.js";

type Put = KvCallTable["put"];
type RequiredIn<Type> = {
  [Key in keyof Type]-?: undefined extends Type[Key] ? never : Key;
}[keyof Type];
type RequiredBy<Maker extends "unary" | "pages" | "watch" | "read" | "write" | "duplex"> =
  RequiredIn<Parameters<Calls[Maker]>[0]>;
type Rules = "access" | "onStandby";

test("a call definition must have an access rule and a size", () => {
  expectTypeOf<RequiredBy<"unary">>().toEqualTypeOf<
    Rules | "kind" | "requestBytes" | "responseBytes" | "serve"
  >();
  expectTypeOf<RequiredBy<"pages" | "watch">>().toEqualTypeOf<Rules | "pacing" | "responseBytes">();
  expectTypeOf<RequiredBy<"read" | "write" | "duplex">>().toEqualTypeOf<Rules>();
});

test("a call definition's access rule and size must match its message types", () => {
  expectTypeOf<typeof READ_RANGE>().not.toExtend<Put["access"]>();
  expectTypeOf<typeof ENTRIES>().not.toExtend<Put["responseBytes"]>();
});

test("every method needs a handler that was made from a definition", () => {
  expectTypeOf<Omit<KvCallTable, "expire">>().not.toExtend<KvCallTable>();
  expectTypeOf<Omit<ContractHandlers, "setQuota">>().not.toExtend<ContractHandlers>();
  expectTypeOf<Unary<PutRequest, PutResponse>>().not.toExtend<ContractHandlers["put"]>();
});

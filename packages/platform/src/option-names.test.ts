import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { checkOptions } from "./option-names.js";

const PUT = { sync: true, ttlMs: true, expiresAtMs: true };
const SCAN = { prefix: true, gt: true, gte: true, lt: true, lte: true, reverse: true, limit: true };

test.each([
  [{ ttl: 5 }, PUT, 'put() has no option "ttl": use ttlMs, in milliseconds'],
  [{ EX: 5 }, PUT, 'put() has no option "EX": use ttlMs, in milliseconds'],
  [{ TTLMS: 5 }, PUT, 'put() has no option "TTLMS": use ttlMs, in milliseconds'],
  [{ start: "a" }, SCAN, 'put() has no option "start": use gte'],
  [{ end: "b" }, SCAN, 'put() has no option "end": use lt'],
  [{ colour: 1 }, PUT, 'put() has no option "colour": valid options are sync, ttlMs, expiresAtMs'],
])("checkOptions refuses the options %j with a suggestion", (given, known, message) => {
  expect(() => checkOptions(given, known, "put()")).toThrow(new TypeError(message));
});

test("omitted and undefined options are ignored", () => {
  for (const given of [undefined, null, {}, { ttl: undefined }, { ttlMs: 5 }]) {
    expect(() => checkOptions(given, PUT, "put()")).not.toThrow();
  }
});

test.each([
  ["sess:", 'the string "sess:"'],
  [5, "the number 5"],
  [/^sess/, "an object of type RegExp"],
  [new Date(0), "an object of type Date"],
  [[], "an array"],
  [runInNewContext("[]"), "an array"],
  [new Set(["a"]), "an object of type Set"],
  [new Map([["prefix", "a"]]), "an object of type Map"],
  [new Map().keys(), "an object of type Map Iterator"],
  [new URLSearchParams("prefix=a"), "an object of type URLSearchParams"],
  [new Uint8Array(0), "an object of type Uint8Array"],
  [new ArrayBuffer(1), "an object of type ArrayBuffer"],
  [Promise.resolve({ prefix: "a" }), "an object of type Promise"],
  [new Error("no options"), "an object of type Error"],
])("%o is no record of options", (given, shown) => {
  const message = `the options of keys() must be an object such as { prefix }, not ${shown}`;
  expect(() => checkOptions(given, SCAN, "keys()")).toThrow(new TypeError(message));
});

test("options may come from a class or another realm, or have no prototype", () => {
  class Settings {
    readonly ttlMs = 5;
  }
  class Tagged extends Settings {
    readonly [Symbol.toStringTag] = "Tagged";
  }
  const others: unknown[] = [runInNewContext("({})"), Object.create(null), Object.create({})];
  for (const given of [new Settings(), new Tagged(), ...others]) {
    expect(() => checkOptions(given, PUT, "put()")).not.toThrow();
  }
});

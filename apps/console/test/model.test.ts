import * as fc from "fast-check";
import { expect, test } from "vitest";
import { escapeKey, fromArray, fromText, parseEscaped } from "../src/model/bytes.js";
import { COMMANDS, toShell } from "../src/model/cli.js";
import { fromDraft, toDraft } from "../src/model/draft.js";
import { indentJson } from "../src/model/json.js";
import { mergePage } from "../src/model/listing.js";
import { COUNT, DURATION, exactQuantity, parseQuantity, SIZE } from "../src/model/quantities.js";
import { keyJson, parseKey } from "../src/model/record-key.js";

fc.configureGlobal({ ...fc.readConfigureGlobal(), numRuns: 300 });

const anyBytes = fc.string({
  unit: fc.oneof(
    fc
      .constantFrom("\r\n", "\n", "\r", "\\", "x41", " ", "\uFEFF", "\u202E", "é", "😀")
      .map(fromText),
    fc.uint8Array({ maxLength: 2 }).map(fromArray),
  ),
});

test("any key round-trips through its displayed form", async () => {
  await fc.assert(fc.property(anyBytes, (key) => parseEscaped(escapeKey(key).trim()) === key));
});

test.each(["Text", "Escaped", "Hex"] as const)(
  "any value round-trips through a text area when shown as %s",
  async (notation) => {
    await fc.assert(
      fc.property(anyBytes, (value) => {
        const draft = toDraft(value, notation);
        return fromDraft({ ...draft, text: draft.text.replace(/\r\n?/g, "\n") }) === value;
      }),
    );
  },
);

test("indenting JSON changes only white space", async () => {
  const json = '{"a":-9223372036854775809,"a":[1.0,1E400,-0,{}],"\\u0041":"\\/\u2028"}';
  expect(indentJson(json).replace(/[ \n]/g, "")).toBe(json);
  await fc.assert(
    fc.property(
      fc.json(),
      (text) => indentJson(text) === JSON.stringify(JSON.parse(text), null, 2),
    ),
  );
});

test("quantities are never rounded or guessed", async () => {
  await fc.assert(
    fc.property(
      fc.maxSafeNat(),
      fc.constantFrom(COUNT, DURATION, SIZE),
      (amount, kind) => parseQuantity(exactQuantity(amount, kind), kind, "It") === amount,
    ),
  );
  expect(parseQuantity("1h30m", DURATION, "It")).toBe(5_400_000);
  expect(parseQuantity("1d 2h", DURATION, "It")).toBe(93_600_000);
  for (const text of ["90", "1h30", "-1s", "1,5h", "0s", "1M", "1constructor"]) {
    expect(() => parseQuantity(text, DURATION, "The TTL")).toThrow("The TTL must be");
  }
});

test("a refreshed page replaces only its own range", () => {
  const page = (keys: string[], next: string) => ({
    items: keys.map((key) => ({ kind: "folder" as const, key: btoa(key) })),
    next: btoa(next),
  });
  const loaded = mergePage(undefined, "", page(["a", "b", "d"], "e"), 0);
  const { rows, next } = mergePage(loaded, "b", page(["c"], "d"), 0);
  expect([rows.map(({ path }) => path), next]).toEqual([["a", "c", "d"], "e"]);
});

test("a generated CLI command includes the endpoint even if it is the default", () => {
  const commands = COMMANDS.deletePrefix({ keyspace: "default", prefix: btoa("a/") });
  expect(toShell(commands, "127.0.0.1:7420")).toBe(
    "titan delete a/ --prefix --endpoint 127.0.0.1:7420",
  );
});

test.each([7, 1.5, "7", "a b", { "#bigint": "9007199254740993" }])(
  "the primary key %j survives a URL",
  (key) => expect(parseKey(keyJson(key))).toEqual(key),
);

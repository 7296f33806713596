import assert from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  compare,
  compareContexts,
  decodeVersioned,
  discard,
  EMPTY,
  EMPTY_CONTEXT,
  encodeVersioned,
  merge,
  type Order,
  remove,
  type Versioned,
  write,
} from "../src/index.js";
import { checkProperty } from "./check-property.js";

/** A record, and its explicit causal history as bit sets of write numbers. */
interface State {
  readonly record: Versioned<number>;
  readonly known: bigint;
  readonly replaced: bigint;
}

const INITIAL: State = { record: EMPTY, known: 0n, replaced: 0n };
const bit = (id: number): bigint => 1n << BigInt(id);
const valuesOf = <T>({ siblings }: Versioned<T>): T[] => siblings.map(({ value }) => value);

/** Every state of three replicas. Contexts and messages come from any earlier state. */
const histories = fc
  .array(
    fc.record({
      action: fc.constantFrom(
        "write",
        "write",
        "write",
        "merge",
        "merge",
        "remove",
        "expire",
        "lose",
      ),
      replica: fc.nat(2),
      source: fc.nat(1_000),
    }),
    { maxLength: 30, size: "max" },
  )
  .map((steps) => {
    const replicas = ["a", "b", "c"].map((actor) => ({ actor, state: INITIAL }));
    const states = [INITIAL];
    for (const [id, step] of steps.entries()) {
      const replica = replicas[step.replica]!;
      const { record, known, replaced } = replica.state;
      const other = states[step.source % states.length]!;
      const seen = other.record.context;
      const removal = { known: known | other.known, replaced: replaced | other.known };
      const expired = step.source % states.length;
      if (step.action === "lose") replica.actor += id;
      replica.state = {
        write: {
          ...removal,
          known: removal.known | bit(id),
          record: write(record, seen, replica.actor, id),
        },
        remove: { ...removal, record: remove(record, seen) },
        merge: {
          known: known | other.known,
          replaced: replaced | other.replaced,
          record: merge(record, other.record),
        },
        expire: {
          known,
          replaced: replaced | (known & bit(expired)),
          record: discard(record, ({ value }) => value === expired),
        },
        lose: INITIAL,
      }[step.action];
      states.push(replica.state);
    }
    return states;
  });

function subsetOrder(a: bigint, b: bigint): Order {
  if (a === b) return "equal";
  if ((a | b) === b) return "before";
  return (a | b) === a ? "after" : "concurrent";
}

test("the siblings are exactly the known writes that nothing has replaced", async () => {
  await checkProperty(histories, (states) => {
    for (const { record, known, replaced } of states) {
      assert.equal(
        valuesOf(record).reduce((sum, id) => sum + bit(id), 0n),
        known & ~replaced,
      );
    }
  });
});

test("versions are ordered as their causal histories are", async () => {
  const eventsOf = ({ known, replaced }: State): bigint => (known << 32n) | replaced;
  await checkProperty(histories, (states) => {
    for (const a of states) {
      for (const b of states) {
        const order = subsetOrder(eventsOf(a), eventsOf(b));
        assert.equal(compare(a.record, b.record), order);
        assert.equal(
          merge(a.record, b.record) === a.record,
          order === "equal" || order === "after",
        );
        assert.equal(
          compareContexts(a.record.context, b.record.context),
          subsetOrder(a.known, b.known),
        );
      }
    }
  });
});

test("merging versions in any order gives the same encoding, which decodes to the merged record", async () => {
  const encode = (record: Versioned<number>) => encodeVersioned(record, (id) => new Uint8Array(id));
  await checkProperty(histories, (states) => {
    const [a = EMPTY, b = EMPTY, c = EMPTY] = states.slice(-3).map(({ record }) => record);
    const all = merge(merge(a, b), c);
    assert.deepEqual(encode(merge(a, merge(b, c))), encode(all));
    assert.deepEqual(encode(merge(merge(c, a), merge(b, a))), encode(all));
    assert.deepEqual(
      decodeVersioned(encode(all), ({ length }) => length),
      all,
    );
  });
});

test("two clients that interleave writes on one replica leave two siblings and one version vector entry", () => {
  let record: Versioned<number> = EMPTY;
  const seen = [EMPTY_CONTEXT, EMPTY_CONTEXT];
  for (let id = 0; id < 100; id++) {
    record = write(record, seen[id % 2]!, "a", id);
    seen[id % 2] = record.context;
  }
  expect(valuesOf(record)).toEqual([98, 99]);
  expect([...record.context]).toEqual([["a", 100]]);
});

test("a tombstone neither conflicts with a later write nor deletes it", () => {
  const first = write(EMPTY, EMPTY_CONTEXT, "a", "old");
  const tombstone = remove(first, first.context);
  expect(valuesOf(write(tombstone, EMPTY_CONTEXT, "a", "new"))).toEqual(["new"]);
  expect(valuesOf(merge(write(EMPTY, EMPTY_CONTEXT, "a2", "new"), tombstone))).toEqual(["new"]);
});

test("an invalid actor and an exhausted counter are refused", () => {
  for (const actor of ["", "a b", "é", "a\n", "a".repeat(65), 7 as never]) {
    expect(() => write(EMPTY, EMPTY_CONTEXT, actor, 1)).toThrow(/an actor must be/);
  }
  expect(() => write(EMPTY, new Map([["a", 2 ** 53 - 1]]), "a", 1)).toThrow(/safe integer/);
});

/** Random values of all kinds, and a description that shows every difference between two values. */
import type { Random } from "./live/seeded-random.js";

type Maker = (random: Random) => unknown;

interface SortedKind {
  readonly make: Maker;
  compare(a: never, b: never): number;
}

class Point {
  x = 1;
}

const pick = <T>(random: Random, items: readonly T[]): T => items[random(items.length)] as T;
const byOperator = (a: number, b: number): number => Number(a > b) - Number(a < b);
const bytes = (random: Random): number[] => Array.from({ length: random(5) }, () => random(256));
const date = (random: Random): Date => new Date((random(7) - 3) * pick(random, [1, 1000, 1e13]));

function bigint(random: Random): bigint {
  const size = 2n ** BigInt(pick(random, [0, 10, 53, 63, 70, 90, 1030])) + BigInt(random(5) - 2);
  return random(3) === 0 ? -size : size;
}

function numeric(random: Random): number | bigint {
  const [exact, kind] = [bigint(random), random(4)];
  return kind > 1 || !Number.isFinite(Number(exact)) ? exact : Number(exact) + kind / 2;
}

/** Without Temporal, there are no values of its kinds. */
function temporalKinds(): { sorted: Record<string, SortedKind>; others: Maker[] } {
  if (!("Temporal" in globalThis)) return { sorted: {}, others: [] };
  const zoned = (random: Random, zone = "UTC") =>
    Temporal.Instant.fromEpochMilliseconds(date(random).getTime())
      .add({ nanoseconds: pick(random, [0, 0, 1, 500_000]) })
      .toZonedDateTimeISO(zone);
  const { Instant, PlainDate, PlainDateTime, PlainTime } = Temporal;
  return {
    sorted: {
      instants: {
        make: (random) => zoned(random).toInstant(),
        compare: (a, b) => Instant.compare(a, b),
      },
      days: {
        make: (random) => zoned(random).toPlainDate(),
        compare: (a, b) => PlainDate.compare(a, b),
      },
      "times of a day": {
        make: (random) => zoned(random).toPlainTime(),
        compare: (a, b) => PlainTime.compare(a, b),
      },
      "local times": {
        make: (random) => zoned(random).toPlainDateTime(),
        compare: (a, b) => PlainDateTime.compare(a, b),
      },
    },
    others: [
      (random) => zoned(random, "Europe/Zurich"),
      (random) => zoned(random).toPlainDate().toPlainYearMonth(),
      (random) => zoned(random).toPlainDate().toPlainMonthDay(),
      (random) => Temporal.Duration.from({ days: random(40), seconds: random(100) }),
    ],
  };
}

const TEMPORAL = temporalKinds();

export const SORTED_KINDS: Readonly<Record<string, SortedKind>> = {
  "bigints among numbers": { make: numeric, compare: byOperator },
  dates: { make: date, compare: byOperator },
  ...TEMPORAL.sorted,
};

const STORABLE: readonly Maker[] = [
  (random) => pick(random, [null, true, 0, -0, 0.1 + 0.2, 2 ** 63, 5e-324]),
  // These imitate what is stored for other types.
  (random) => pick(random, ["", "1250", "2030-01-05T00:00:00.000Z", '\t \t \t\t "5"', "\ud800"]),
  (random) => ({ type: "Buffer", data: bytes(random), "#types": [["date", "type"]] }),
  bigint,
  () => new Date(8e15),
  (random) => Uint8Array.from(bytes(random)),
  (random) => Buffer.from(bytes(random)),
  ...Object.values(SORTED_KINDS).map(({ make }) => make),
  ...TEMPORAL.others,
];

const REFUSED: readonly Maker[] = [
  (random) => pick(random, [Number.NaN, Number.POSITIVE_INFINITY, new Date(Number.NaN)]),
  (random) => pick(random, [new Map([[1, 2]]), new Set([1]), /a/, new Error("a")]),
  (random) =>
    pick(random, [new URL("https://example.com/"), new Point(), { toJSON: (): number => 1 }]),
  (random) =>
    pick(random, [Uint16Array.of(1), new ArrayBuffer(1), new (class Day extends Date {})(0)]),
  (random) => pick(random, [() => 1, [undefined], [Symbol("a")]]),
];

/** A value, and whether JSON with the kept types can hold it. */
export function randomValue(random: Random): { value: unknown; isStorable: boolean } {
  let isStorable = true as boolean;
  const make = (depth: number): unknown => {
    const kind = depth === 3 ? 2 : random(4);
    const parts = (): unknown[] => Array.from({ length: random(4) }, () => make(depth + 1));
    if (kind === 0) return parts();
    if (kind === 1)
      return Object.fromEntries(parts().map((part, at) => [["b", "0", ""][at], part]));
    if (random(8) > 0) return pick(random, STORABLE)(random);
    isStorable = false;
    return pick(random, REFUSED)(random);
  };
  const value = make(0);
  return { value, isStorable };
}

/** `assert.deepEqual` would not do, since it takes any two values of a Temporal type for equal. */
export function describeValue(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null)
    return Object.is(value, -0) ? "-0" : `${typeof value} ${String(value)}`;
  if (Array.isArray(value)) return `[${value.map(describeValue).join()}]`;
  const { name } = value.constructor;
  if (Symbol.iterator in value) return `${name}${describeValue([...(value as Iterable<unknown>)])}`;
  if (value instanceof Date) return `${name}(${value.getTime()})`;
  if (name !== "Object") return `${name}(${(value as URL).toString()})`;
  const fields = Object.entries(value).map(([field, part]) => `${field}:${describeValue(part)}`);
  return `{${fields.toSorted().join()}}`;
}

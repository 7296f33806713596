/** Programs in which views with older and newer schemas, or a serializer, share plain keys. */
import { code } from "../code.mjs";
import { firstShape, nextShape, recordOf, schemaOf, updaterOf } from "./schemas.mjs";

const UNUSUAL_VALUES = [
  "new Map([[1, 2n]])",
  "new Set([1])",
  "NaN",
  "[undefined]",
  "Uint8Array.of(1)",
  "Buffer.of(1)",
];

function call(random, { name, shape }) {
  const id = random.nextInt(3);
  const key = `"k${id}"`;
  const record = recordOf(random, shape, id);
  return random.weighted([
    [3, () => code`${name}.put(${key}, ${record})`],
    [6, () => code`${name}.update(${key}, ${updaterOf(random, shape)})`],
    [2, () => `${name}.get(${key})`],
    [1, () => `${name}.put(${key}, { id: ${id}, note: ${random.pick(UNUSUAL_VALUES)} })`],
    [1, () => `collect(${name}.entries(${random.pick(["", "{ onError() {} }"])}))`],
    [
      1,
      () =>
        code`${name}.cas(${key}, { expected: { value: await ${name}.get(${key}) }, value: ${record} })`,
    ],
    [
      1,
      () =>
        code`${name}.cas(${key}, { expected: await ${name}.getEntry(${key}), value: ${record} })`,
    ],
    [1, () => `${name}.transaction(async (tx) => tx.put(${key}, await tx.get(${key})))`],
    [1, () => code`eventOf(${name}.watch({ key: ${key} }), () => ${name}.put(${key}, ${record}))`],
  ]);
}

export function* typedValueSteps(random, open) {
  yield open;
  const older = { name: "older", shape: firstShape(random) };
  const newer = { name: "newer", shape: nextShape(random, older.shape) };
  const serializer = random.oneIn(6) && random.pick(["superjson", "devalue"]);
  for (const { name, shape } of [older, newer]) {
    const values = serializer || (random.oneIn(4) ? '"json"' : schemaOf(shape));
    yield { name, code: code`db.view({ values: ${values} })` };
  }
  for (const id of [0, 1, 2]) yield code`older.put("k${id}", ${recordOf(random, older.shape, id)})`;
  for (const updater of random.repeat(1, 3, () => updaterOf(random, newer.shape))) {
    for (const id of [0, 1, 2]) yield code`newer.update("k${id}", ${updater})`;
  }
  yield* random.repeat(6, 16, () => call(random, random.pick([older, newer])));
}

/** Programs that deploy releases of an application on one collection, while older ones keep running. */
import { code, sourceOf } from "../code.mjs";
import { anyCall, load, read, rewrites } from "./collection-calls.mjs";
import { firstRelease, nextRelease, optionsOf } from "./releases.mjs";
import { recordOf } from "./schemas.mjs";

/**
 * Chooses a record count. The larger counts just exceed the sizes of a collection's pages, steps
 * and samples: 40 to 128, 500, 1,000 and 4,000 records.
 */
function recordCount(random) {
  return random.weighted([
    [300, () => 4],
    [random.isStore ? 70 : 30, () => 140],
    [8, () => 520],
    [random.isStore && 3, () => 1_020],
    [random.isStore && random.oneIn(2), () => 4_020],
  ]);
}

/**
 * With `build: false`, a query can leave a sweep running that stores defaults. A count of the whole
 * index waits for it. On a node that count comes first, since the sweep would race with the call.
 */
function withoutRunningSweep(random, { name, isBuilt }, call) {
  const indexes = [...new Set(sourceOf(call).match(/\.by\.\w+/g))].map((index) => name + index);
  if (isBuilt || indexes.length === 0) return call;
  const wait = `awaitSweeps(${indexes.join(", ")})`;
  return random.isStore ? code`${call}.finally(() => ${wait})` : code`${wait}.then(() => ${call})`;
}

export function* collectionSteps(random, open) {
  const collection = random.pick(["items", "{shop}items"]);
  const count = recordCount(random);
  const ids = [0, 1, count - 2, count - 1, count];
  const call = (make, handle) => withoutRunningSweep(random, handle, make(random, handle));
  let opened = 0;

  function* deploy(release, isReader) {
    const name = `${isReader ? "reader" : "app"}${++opened}`;
    const db = isReader ? "await openReadOnly()" : "db";
    const isBuilt = isReader || opened === 1 || !random.oneIn(3);
    const options = optionsOf(release, isBuilt);
    yield { name, code: code`openCollection(${db}, "${collection}", ${options})` };
    return { name, release, ids, isBuilt };
  }

  function* runReader(release) {
    const reader = yield* deploy(release, true);
    yield* random.repeat(1, 4, () => read(random, reader));
  }

  yield open;
  const releases = [firstRelease(random)];
  let handles = [yield* deploy(releases[0], false)];
  if (count > ids.length) yield load(random, handles[0], count);
  else
    for (let id = 0; id < count; id++)
      yield code`app1.put(${recordOf(random, releases[0].shape, id)})`;
  yield* random.repeat(0, 2, () => anyCall(random, handles[0]));

  for (let deploys = 1 + random.nextInt(count > 200 ? 1 : 3); deploys > 0; deploys--) {
    // Besides upgrades, there are rollbacks, and branches of an earlier release.
    const release = random.weighted([
      [8, () => nextRelease(random, releases.at(-1))],
      [releases.length > 1 && 2, () => random.pick(releases)],
      [1, () => nextRelease(random, random.pick(releases))],
    ]);
    releases.push(release);
    // A reader with a new migration is refused if it opens before its writer, so try that less
    // often.
    const isLikelyRefused = release.migrations !== releases.at(-2).migrations;
    if (random.isStore && random.oneIn(isLikelyRefused ? 10 : 2)) yield* runReader(release);
    if (random.oneIn(8)) {
      yield open;
      handles = [];
    }
    const newest = yield* deploy(release, false);
    handles.push(newest);
    yield call(read, newest);
    if (random.oneIn(2)) yield* rewrites(random, random.pick(handles));
    yield* random.repeat(2, 7, () => call(anyCall, random.pick([newest, ...handles])));
    if (random.isStore && random.oneIn(6)) yield* runReader(random.pick(releases));
  }
}

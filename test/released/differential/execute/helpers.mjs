/** The functions that generated programs use besides Titan's. */

/** In real time, each duration is a multiple of this, so that rounding removes the run's own time. */
export const DAY_MS = 86_400_000;

export const range = (length, make) => Array.from({ length }, (_, n) => make(n));

/** Waits for calls that were started together, and returns the result or error of each. */
export const together = (calls) =>
  Promise.all(calls.map((call) => Promise.resolve(call).catch((error) => error)));

/** The items of a scan, or the initial events of a watch. */
export async function collect(items) {
  const all = [];
  for await (const item of items) {
    if (item?.type === "progress") break;
    all.push(item);
  }
  return all;
}

/** The initial events of a watch by key, since shards deliver theirs in any order. */
export async function initialEvents(watch) {
  const events = await collect(watch);
  return events.sort((one, other) => (String(one.key) < String(other.key) ? -1 : 1));
}

/** The event that a write causes in a watch. */
export async function eventOf(watch, write) {
  let hasWritten = false;
  for await (const event of watch) {
    if (event.type !== "progress") return event;
    if (!hasWritten) await write();
    hasWritten = true;
  }
}

/** The first pages of a query. */
export async function pages(index, query) {
  const all = [await index.list(query)];
  while (all.length < 4 && all.at(-1).cursor !== undefined) {
    all.push(await index.list({ ...query, cursor: all.at(-1).cursor }));
  }
  return all;
}

export async function awaitSweeps(...indexes) {
  for (const index of indexes) await index?.count().catch(() => {});
}

export async function* stream(items) {
  yield* items;
}

/** The names and types of an object's fields, for one whose values vary. */
export const typesOf = (object) =>
  Object.fromEntries(
    Object.entries(object).map(([name, value]) => [`type of ${name}`, typeof value]),
  );

/** The named properties of a result or a handle. */
export const fieldsOf = (object, ...names) => names.map((name) => ({ [name]: object[name] }));

/** Resolves with the first item, and goes on reading in the background. */
export function keepReading(items) {
  return new Promise((resolve, reject) => {
    const read = async () => {
      for await (const _ of items) resolve();
    };
    read().then(resolve, reject);
  });
}

/** The next event of a watch that is not `progress`. */
export async function nextChange(watch) {
  for (;;) {
    const { value } = await watch.next();
    if (value?.type !== "progress") return value;
  }
}

/** Dead letters, with only those error texts that a handler has made. */
export async function lettersOf(deadLetters) {
  const textOf = (error) => (/failed$|xxx|^text$/.test(error) ? error : "(message)");
  return (await collect(deadLetters)).map((letter) => ({ ...letter, error: textOf(letter.error) }));
}

export async function firstOf(items) {
  for await (const item of items) return item;
}

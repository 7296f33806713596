/**
 * Commits random transactions beside live pages and functions, and compares their values with a model. There is one
 * writer, so the model knows every state that was stored, and their order.
 */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { classifyError } from "@titan/bitcask";
import type { LiveValues, Page, Reader as Tx } from "@titan/collections";
import { allOf, anyOf, live } from "../../../collections/src/index.js";
import { type Order, openOrders } from "../../../collections/test/live/fixtures.js";
import { failure, ObservedStore, turns } from "../../../collections/test/live/observed-store.js";
import type { Db } from "../backends.js";
import { collect } from "../random-calls.js";
import type { FailingBackend } from "./failing-backends.js";
import { type Random, seededRandom } from "./seeded-random.js";

type Orders = Awaited<ReturnType<typeof openOrders>>;
type Stored = Required<Order>;
/** The records by ID. */
type State = readonly (Stored | undefined)[];

const RECORDS = 8;
const ROUNDS = 12;
const LIMIT = 3;
/** The timeout is short with a planted bug, which leaves a page outdated forever. */
const LONG_TIMEOUT_MS = process.env["TITAN_PLANT"] ? 3000 : 120_000;

interface ModelQuery {
  readonly open: (orders: Orders, db: Db) => LiveValues<unknown>;
  /** What the view shows, given the records in ID order. */
  readonly model: (records: Stored[]) => unknown;
  /** Converts a value of the view to the form of `model`. */
  readonly show: (value: never) => unknown;
}

const showPage = ({ items, cursor }: Page<Order>) => [items, cursor !== undefined];
const firstPage = (matches: Stored[]) => [matches.slice(0, LIMIT), matches.length > LIMIT];

/** The first page of a query, both as a live page and as a live function. */
function paged(
  indexOf: (orders: Pick<Orders, "by" | "live" | "list">) => Pick<Orders, "live" | "list">,
  query: object,
  select: (records: Stored[]) => Stored[],
): ModelQuery[] {
  const limited = { ...query, limit: LIMIT };
  const common = { model: (records: Stored[]) => firstPage(select(records)), show: showPage };
  return [
    { ...common, open: (orders) => indexOf(orders).live(limited) },
    { ...common, open: (orders, db) => live(db, (tx) => indexOf(orders.in(tx)).list(limited)) },
  ];
}

function computed(
  read: (orders: Orders, tx: Tx) => Promise<unknown>,
  model: ModelQuery["model"],
): ModelQuery {
  return {
    open: (orders, db) => live(db, (tx) => read(orders, tx)),
    model,
    show: (value) => value,
  };
}

const tagged = (records: Stored[], test: "some" | "every", wanted: string[]): Stored[] =>
  records.filter(({ tags }) => wanted[test]((tag) => tags.includes(tag)));

const QUERIES: readonly ModelQuery[] = [
  ...paged(
    (orders) => orders,
    { gte: 3 },
    (records) => records.filter(({ id }) => id >= 3),
  ),
  ...paged(
    ({ by }) => by.customer as never,
    { prefix: ["ada"], reverse: true },
    (records) => records.filter(({ customer }) => customer === "ada").reverse(),
  ),
  ...paged(
    ({ by }) => by.code as never,
    { startsWith: "A" },
    (records) => records.filter(({ code }) => /^a/i.test(code)),
  ),
  ...paged(
    ({ by }) => by.tag as never,
    { gte: "y" },
    (records) => [...new Set(["y", "z"].flatMap((tag) => tagged(records, "some", [tag])))],
  ),
  ...paged(
    ({ by }) => by.tagged as never,
    { prefix: ["bob"] },
    (records) => tagged(records, "some", ["x"]).filter(({ customer }) => customer === "bob"),
  ),
  ...paged(
    ({ by }) => by.customer as never,
    { prefix: [anyOf(["ada", "bob"])], offset: 2 },
    (records) => records.slice(2),
  ),
  ...paged(
    ({ by }) => by.tag as never,
    { prefix: [anyOf(["x", "y"])], reverse: true },
    (records) => tagged(records, "some", ["x", "y"]).reverse(),
  ),
  ...paged(
    ({ by }) => by.tag as never,
    { prefix: [allOf(["x", "z"])] },
    (records) => tagged(records, "every", ["x", "z"]),
  ),
  // Writes happen between its reads.
  computed(
    async (orders, tx) => {
      const found = [];
      for (let id = 0; id < RECORDS; id++) {
        found.push(await orders.in(tx).get(id));
        await turns(1);
      }
      return found.filter((record) => record !== undefined);
    },
    (records) => records,
  ),
  // What it reads depends on what it finds.
  computed(
    async (orders, tx) => {
      const { by } = orders.in(tx);
      for await (const { customer } of by.tag.iterate({ prefix: ["z"] }))
        return [
          await by.customer.count({ prefix: [customer] }),
          await collect(by.customer.keys({ prefix: [customer] })),
        ];
      return by.tag.count({ prefix: [anyOf(["x", "y"])] });
    },
    (records) => {
      const [first] = tagged(records, "some", ["z"]);
      const own = records.filter(({ customer }) => customer === first?.customer);
      return first
        ? [own.length, own.map(({ id }) => id)]
        : tagged(records, "some", ["x", "y"]).length;
    },
  ),
];

class Reader {
  readonly view: LiveValues<unknown>;
  readonly #query: ModelQuery;
  readonly #states: readonly State[];
  /** The earliest state that the next page may show. */
  #reached: number;
  #page: unknown;
  #error: unknown;

  constructor(
    view: LiveValues<unknown>,
    query: ModelQuery,
    states: readonly State[],
    pause: () => unknown,
  ) {
    this.view = view;
    this.#query = query;
    this.#states = states;
    this.#reached = states.length - 1;
    this.#read(pause).catch((error: unknown) => (this.#error = error));
  }

  /** @throws if an earlier page has broken a rule */
  isCurrent(): boolean {
    assert.ok(this.#error === undefined, this.#error as Error);
    return this.#shows(this.#states.at(-1)!);
  }

  async #read(pause: () => unknown): Promise<void> {
    for await (const page of this.view) {
      assert.notDeepEqual(page, this.#page, "equal pages are not repeated");
      this.#page = page;
      const matches = this.#states.map((state) => this.#shows(state));
      assert.ok(matches.includes(true), "every page was once stored");
      this.#reached = matches.indexOf(true, this.#reached);
      assert.ok(this.#reached >= 0, "pages never go back");
      await pause();
    }
  }

  #shows(state: State): boolean {
    const { model, show } = this.#query;
    const expected = model(state.filter((record) => record !== undefined));
    return this.#page !== undefined && isDeepStrictEqual(show(this.#page as never), expected);
  }
}

/**
 * Changes a few random records. Each gets `step` as its total, which makes the states
 * distinguishable.
 */
function nextState(state: State, step: number, random: Random): State {
  const next = [...state];
  for (let count = 1 + random(3); count > 0; count--) {
    const id = random(RECORDS);
    const fresh = {
      id,
      customer: random(2) === 0 ? "ada" : "bob",
      code: `${"aAbB"[random(4)]}${id}`,
      tags: ["x", "y", "z"].filter(() => random(2) === 0),
    };
    const fields = random(2) === 0 ? fresh : (next[id] ?? fresh);
    next[id] = random(5) === 0 ? undefined : { ...fields, total: step };
  }
  return next;
}

/** Stores the last state exactly once, also if the outcome of an attempt is unknown. */
async function commit(db: Db, orders: Orders, states: readonly State[]): Promise<void> {
  const [before, after] = states.slice(-2) as [State, State];
  const stepKey = `${orders.name}/step`;
  for (let attempt = 1; ; attempt++) {
    try {
      return await db.view({ values: "json" }).transaction(async (tx) => {
        if ((await tx.get(stepKey)) === states.length) return;
        tx.put(stepKey, states.length);
        for (const [id, record] of after.entries()) {
          if (record === before[id]) continue;
          await (record ? orders.in(tx).put(record) : orders.in(tx).delete(id));
        }
      });
    } catch (error) {
      if (attempt === 20 || !["unavailable", "timeout"].includes(classifyError(error).kind))
        throw error;
    }
  }
}

export async function playHistory({ db, kill }: FailingBackend, seed: number): Promise<void> {
  // Delays use a separate random generator, so that a seed's writes do not depend on timing.
  const [random, timing] = [seededRandom(seed), seededRandom(~seed)];
  const name = seed % 2 === 0 ? "{shop}orders" : "orders";
  const unreliable = new ObservedStore(db, true);
  const handles = [await openOrders(db, name), await openOrders(unreliable.db, name)] as const;
  unreliable.afterRead = async () => {
    await turns(timing(12));
    if (timing(20) === 0) throw failure("CLIENT_OVERLOADED");
  };
  unreliable.beforeEvent = () => {
    if (timing(60) === 0) throw failure("CLIENT_COMPACTED");
  };
  const states: State[] = [[]];
  const open = (orders: Orders, query: ModelQuery) =>
    new Reader(query.open(orders, orders === handles[0] ? db : unreliable.db), query, states, () =>
      turns(timing(4) === 0 ? timing(20) : 0),
    );
  const readers = handles.flatMap((orders) => QUERIES.map((query) => open(orders, query)));
  const fatalRounds = [2 + random(4), 7 + random(4)];
  for (let round = 0; round < ROUNDS; round++) {
    const visitor = open(handles[random(2)]!, QUERIES[random(QUERIES.length)]!);
    const killed =
      fatalRounds.includes(round) && turns(random(15)).then(() => kill(`${name}#definition`));
    for (let count = 1 + random(5); count > 0; count--) {
      states.push(nextState(states.at(-1)!, states.length, random));
      await commit(db, handles[0], states);
      await turns(random(4));
    }
    await killed;
    const endMs = performance.now() + LONG_TIMEOUT_MS;
    while ([...readers, visitor].map((reader) => reader.isCurrent()).includes(false)) {
      assert.ok(performance.now() < endMs, "the last page is current");
      await setTimeout(5);
    }
    await visitor.view.return();
  }
  await Promise.all(readers.map(({ view }) => view.return()));
  assert.equal(unreliable.openWatches, 0, "the last view ends the watch");
}

/**
 * The CPU time of a write with and without live queries. Each of 1,000 customers has a view of their
 * ten newest open orders. Each write adds an order to the page of one live query, or lies between
 * the pages of two live functions and changes none.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import {
  type LiveValues,
  live as liveFunction,
  openCollection,
  unchecked,
} from "@titan/collections";
import { fixed, table } from "../../figures.js";
import { warmUp } from "../../warm-up.js";
import { cpuMicros } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Part } from "../stage.js";

const CUSTOMERS = 1000;
const PAGE = 10;
const PLACES = ["Embedded", "One node"] as const;
const KINDS = {
  queries: "It changes the page of one live query",
  functions: "It changes no live function",
} as const;

interface Order {
  id: number;
  customer: number;
  status: string;
  placed: number;
  note: string;
}

function orderOf(id: number, status = "open"): Order {
  return { id, customer: id % CUSTOMERS, status, placed: id, note: "x".repeat(200) };
}

/** Reads a live query's pages until the order `id` is the first item. */
async function readUntil(
  view: LiveValues<{ readonly items: readonly Order[] }>,
  id: number,
): Promise<void> {
  for (let page = await view.next(); page.done !== true; page = await view.next()) {
    if (page.value.items[0]?.id === id) return;
  }
  throw new Error(`the view has ended without order ${id}`);
}

/** @param pids the servers, whose CPU time is added to that of this process */
async function cellsOf(
  place: string,
  db: Parameters<typeof openCollection>[0],
  pids: readonly number[],
): Promise<Cell[]> {
  const orders = await openCollection(db, "{shop}orders", {
    schema: unchecked<Order>(),
    key: "id",
    indexes: { newest: { fields: ["customer", "status", "placed"] } },
  });
  let nextId = CUSTOMERS * PAGE;
  await orders.putMany(Array.from({ length: nextId }, (_, id) => orderOf(id)));
  const usedMicros = (): number => {
    const { user, system } = process.cpuUsage();
    return user + system + cpuMicros(pids);
  };
  const pageOf = (customer: number) =>
    ({ prefix: [customer, "open"], reverse: true, limit: PAGE }) as const;
  // Each customer gets one order, so every write causes a page, and none can be skipped.
  const queries = async (viewCount: number): Promise<{ cpuMicros: number }> => {
    const views = Array.from({ length: viewCount }, (_, at) => orders.by.newest.live(pageOf(at)));
    await Promise.all(views.map((view) => view.next()));
    const before = usedMicros();
    const shown = Promise.all(views.map((view, customer) => readUntil(view, nextId + customer)));
    for (let count = 0; count < CUSTOMERS; count++) await orders.insert(orderOf(nextId++));
    await shown;
    const figures = { cpuMicros: (usedMicros() - before) / CUSTOMERS };
    await Promise.all(views.map((view) => view.return()));
    return figures;
  };
  // Only the last order is open. Once its function has shown it, all earlier changes have arrived.
  const functions = async (viewCount: number): Promise<{ cpuMicros: number }> => {
    const views = Array.from({ length: viewCount }, (_, at) =>
      liveFunction(db, (tx) => orders.in(tx).by.newest.list(pageOf(at))),
    );
    await Promise.all(views.map((view) => view.next()));
    const idle = views.slice(0, -1).map((view) => view.next());
    const before = usedMicros();
    const shown = views.slice(-1).map((view) => readUntil(view, nextId + CUSTOMERS - 1));
    for (let count = 1; count < CUSTOMERS; count++) await orders.insert(orderOf(nextId++, "paid"));
    await orders.insert(orderOf(nextId++));
    await Promise.all(shown);
    const figures = { cpuMicros: (usedMicros() - before) / CUSTOMERS };
    await Promise.all(views.map((view) => view.return()));
    for (const { done } of await Promise.all(idle)) assert(done, "an idle function had a value");
    return figures;
  };
  const cells: Cell[] = [];
  for (const [kind, run] of Object.entries({ queries, functions })) {
    await warmUp(async () => ({ opsPerSecond: 1e6 / (await run(CUSTOMERS)).cpuMicros }));
    cells.push([`${place}, no ${kind}`, () => run(0)], [`${place}, ${kind}`, () => run(CUSTOMERS)]);
  }
  return cells;
}

export const live: Part = async (stage) => {
  const store = await Bitcask.open(join(stage.settings.directory, "store"));
  await stage.interleave(await cellsOf("Embedded", store, []));
  await store.close();

  const titan = await Titan.start(stage, [], 1);
  await titan.leaders();
  await stage.interleave(await cellsOf("One node", await titan.connect(), titan.pids));

  const rows = Object.entries(KINDS).flatMap(([kind, title]) =>
    PLACES.map((place) => {
      const [without, withViews] = [`${place}, no ${kind}`, `${place}, ${kind}`];
      const times = [without, withViews].map((label) => fixed(stage.median(label, "cpuMicros")));
      return [title, place, ...times, stage.ratio(withViews, without, "cpuMicros")];
    }),
  );
  return table(["CPU µs for a write", "Store", "None open", "1,000 open", "With ÷ without"], rows);
};

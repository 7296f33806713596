/** The reads and writes that better-auth asks of a database. */
import type { Transaction } from "@titan/bitcask";
import type { CleanedWhere, CustomAdapter } from "better-auth/adapters";
import { compareValues, matches } from "./conditions.js";
import { INDEPENDENT, type Rows, search } from "./search.js";
import type { Row, Table } from "./tables.js";

export interface Scope {
  /** The transaction of better-auth that the operations belong to, if any. */
  readonly tx: Transaction<unknown> | undefined;
  /** Runs `work` in that transaction, or else in a new one. */
  atomically<T>(work: (tx: Transaction<unknown>) => Promise<T>): Promise<T>;
  table(model: string): Promise<Table>;
  newId(model: string): Promise<string | number>;
  storedName(of: { model: string; field: string }): string;
}

interface Selection {
  readonly model: string;
  readonly where?: CleanedWhere[] | undefined;
}

type Query = Parameters<CustomAdapter["findMany"]>[0];
type Change = (rows: Rows, row: Row, tx: Transaction<unknown>) => Promise<Row | undefined>;

/** This many rows and their index entries fit a cluster's transaction. */
const ROWS_PER_STEP = 100;

const idOf = (row: Row) => row["id"] as string | number;

function assign(fields: Row): Change {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return (rows, row) => rows.patch(idOf(row), Object.fromEntries(given));
}

/** Each caller in better-auth chooses the type `T` of its rows, so the results need casts. */
export class Operations implements CustomAdapter {
  readonly #scope: Scope;

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  async create<T extends Row>({ model, data }: { model: string; data: T }): Promise<T> {
    const rows = this.#rowsOf(await this.#scope.table(model));
    const id = data["id"] ?? (await this.#scope.newId(model));
    return (await rows.insert({ ...data, id }, INDEPENDENT)) as T;
  }

  async findOne<T>(query: Omit<Query, "limit">): Promise<T | null> {
    const [row] = await this.findMany<T>({ ...query, limit: 1 });
    return row ?? null;
  }

  async findMany<T>(query: Query): Promise<T[]> {
    const { sortBy, select = [], offset = 0, limit } = query;
    const storedName = (field: string): string =>
      this.#scope.storedName({ model: query.modelKey ?? query.model, field });
    const found = await this.#find(query, sortBy === undefined ? offset + limit : Infinity);
    if (sortBy !== undefined) {
      const field = storedName(sortBy.field);
      const sign = sortBy.direction === "desc" ? -1 : 1;
      found.sort((a, b) => sign * compareValues(a[field], b[field]));
    }
    const page = found.slice(offset, offset + limit);
    if (select.length === 0) return page as T[];
    const fields = select.map(storedName);
    return page.map((row) => Object.fromEntries(fields.map((field) => [field, row[field]])) as T);
  }

  async count(selection: Selection): Promise<number> {
    if (selection.where?.length) return (await this.#find(selection)).length;
    return this.#rowsOf(await this.#scope.table(selection.model)).count(INDEPENDENT);
  }

  update<T>(request: Selection & { update: T }): Promise<T | null> {
    return this.#changeOne(request, assign(request.update as Row));
  }

  updateMany(request: Selection & { update: Row }): Promise<number> {
    return this.#changeAll(request, assign(request.update));
  }

  incrementOne<T>(
    request: Selection & { increment: Record<string, number>; set?: Row | undefined },
  ): Promise<T | null> {
    return this.#changeOne(request, (rows, row, tx) => {
      const sums: Row = {};
      for (const [field, delta] of Object.entries(request.increment)) {
        sums[field] = Number(row[field] ?? 0) + delta;
      }
      return assign({ ...sums, ...request.set })(rows, row, tx);
    });
  }

  async delete(selection: Selection): Promise<void> {
    await this.#changeOne(selection, this.#removal(selection.model));
  }

  deleteMany(selection: Selection): Promise<number> {
    return this.#changeAll(selection, this.#removal(selection.model));
  }

  consumeOne<T>(selection: Selection): Promise<T | null> {
    return this.#changeOne(selection, this.#removal(selection.model));
  }

  /** Deletes a row, and treats the rows that refer to it as SQL's `ON DELETE` does. */
  #removal(model: string): Change {
    return async (rows, row, tx) => {
      const changes: (() => Promise<unknown>)[] = [];
      for (const reference of (await this.#scope.table(model)).references) {
        const { field, onDelete, defaultValue } = reference;
        const value = row[reference.target] ?? null;
        if (value === null) continue;
        const { collection, indexes } = await this.#scope.table(reference.model);
        const others = collection.in(tx);
        const where = [{ field, value, operator: "eq", connector: "AND" }] as CleanedWhere[];
        for await (const other of search(others, indexes, where)) {
          if (onDelete === "restrict" || onDelete === "no action") {
            const message = `a row of ${reference.model} refers to this ${model}; delete it first`;
            throw Object.assign(new Error(message), { code: "ROW_REFERENCED" });
          }
          const reset = onDelete === "set default" ? defaultValue : null;
          const change =
            onDelete === "cascade"
              ? this.#removal(reference.model)
              : assign({ [field]: typeof reset === "function" ? reset() : (reset ?? null) });
          changes.push(() => change(others, other, tx));
        }
      }
      // The row goes first, so that a cycle of references ends.
      if (await rows.delete(idOf(row))) for (const change of changes) await change();
      return row;
    };
  }

  #rowsOf({ collection }: Table): Rows {
    return this.#scope.tx === undefined ? collection : collection.in(this.#scope.tx);
  }

  async #find({ model, where = [] }: Selection, limit = Infinity): Promise<Row[]> {
    const table = await this.#scope.table(model);
    const found: Row[] = [];
    for await (const row of search(this.#rowsOf(table), table.indexes, where)) {
      found.push(row);
      if (found.length >= limit) break;
    }
    return found;
  }

  async #changeOne<T>(selection: Selection, change: Change): Promise<T | null> {
    if (!selection.where?.length) return null;
    for (const row of await this.#find(selection)) {
      const [changed] = await this.#changeIfMatching(selection, [row], change);
      if (changed !== undefined) return changed as T;
    }
    return null;
  }

  async #changeAll(selection: Selection, change: Change): Promise<number> {
    const found = await this.#find(selection);
    let count = 0;
    for (let start = 0; start < found.length; start += ROWS_PER_STEP) {
      const step = found.slice(start, start + ROWS_PER_STEP);
      count += (await this.#changeIfMatching(selection, step, change)).length;
    }
    return count;
  }

  /**
   * Checks the rows again in the transaction that changes them, so that only one of two racing
   * callers consumes a token. The search stays outside, where it has no size limit and no conflicts.
   */
  async #changeIfMatching(
    { model, where = [] }: Selection,
    found: readonly Row[],
    change: Change,
  ): Promise<(Row | undefined)[]> {
    const { collection } = await this.#scope.table(model);
    return this.#scope.atomically(async (tx) => {
      const rows = collection.in(tx);
      const current = (await rows.getMany(found.map(idOf))).filter((row) => row !== undefined);
      const matching = current.filter((row) => matches(row, where));
      return Promise.all(matching.map((row) => change(rows, row, tx)));
    });
  }
}

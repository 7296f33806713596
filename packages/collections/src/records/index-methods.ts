/** The query methods of an index, or of the records by primary key. */
import type { CallOptions } from "@titan/kv-common";
import type { DeclaredIndex } from "../format/definition.js";
import type { Page } from "../model/api.js";
import { type Context, nextTurn } from "./context.js";
import { countRows, type Row, type Rows, readRows, readUnique } from "./queries.js";
import {
  type AnyQuery,
  cursorAt,
  planQuery,
  type QueryPlan,
  type QueryTarget,
} from "./query-plan.js";
import { checkCall } from "./record-methods.js";
import type { Scope } from "./scopes.js";

const DEFAULT_LIMIT = 100;
/** The pages of an iteration grow, because many loops end after a few records. */
const FIRST_PAGE = 50;
const LARGEST_PAGE = 800;

export interface IndexMethods {
  list(query?: AnyQuery): Promise<Page<unknown>>;
  iterate(query?: AnyQuery): AsyncIterableIterator<unknown>;
  count(query?: AnyQuery): Promise<number>;
  get(value: unknown, options?: CallOptions): Promise<unknown>;
}

export function indexMethods(
  context: Context,
  scope: Scope,
  target: QueryTarget,
  declared?: DeclaredIndex,
): IndexMethods {
  const decode = ({ text, id, data }: Row): unknown => context.codec.decode(text, id, data);
  const readPage = (plan: QueryPlan, after: string | undefined, limit: number): Promise<Rows> =>
    scope.snapshot((tx) => readRows({ context, tx, declared, plan }, after, limit), plan.options);
  return {
    async list(query) {
      const plan = planQuery(target, query, "list()");
      const { rows, last } = await readPage(plan, plan.after, plan.limit ?? DEFAULT_LIMIT);
      const cursor = last === undefined ? undefined : cursorAt(target, plan, last);
      return { items: rows.map(decode), cursor };
    },

    async *iterate(query) {
      const plan = planQuery(target, query, "iterate()");
      let { after, limit: left = Number.POSITIVE_INFINITY } = plan;
      for (let size = FIRST_PAGE; left > 0; size = Math.min(4 * size, LARGEST_PAGE)) {
        const { rows, last } = await readPage(plan, after, Math.min(size, left));
        for (const row of rows) yield decode(row);
        if (last === undefined) return;
        left -= rows.length;
        after = last;
        if (size === LARGEST_PAGE) await nextTurn();
      }
    },

    async count(query) {
      const plan = planQuery(target, query, "count()");
      return scope.snapshot((tx) => countRows({ context, tx, declared, plan }), plan.options);
    },

    async get(value, options) {
      checkCall(options, "get()");
      if (declared?.unique !== true) {
        throw new TypeError(`${target.label} is not unique; use list({ prefix: [value] })`);
      }
      const { length } = declared.fields;
      const prefix = length === 1 ? [value] : value;
      if (!Array.isArray(prefix) || prefix.length !== length) {
        throw new TypeError(`${target.label} has ${length} fields; give an array of their values`);
      }
      const plan = planQuery(target, { prefix }, "get()");
      const row = await scope.transaction(
        (tx) => scope.exclusively(() => readUnique({ context, tx, declared, plan }, declared)),
        options,
      );
      return row && decode(row);
    },
  };
}

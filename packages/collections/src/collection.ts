/** Assembles the methods of an open collection. */
import type { CallOptions } from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import type { DeclaredIndex, StoredDefinition } from "./format/definition.js";
import { indexFields } from "./format/layout.js";
import { buildIndex, deleteDropped, dropIndex } from "./maintenance/index-changes.js";
import { verify } from "./maintenance/verify.js";
import type { Collection, Records } from "./model/api.js";
import type { Context } from "./records/context.js";
import { indexMethods } from "./records/index-methods.js";
import { CALL_OPTIONS, checkCall, recordMethods } from "./records/record-methods.js";
import { type Scope, storeScope, transactionScope } from "./records/scopes.js";
import { watchRecords } from "./records/watch-records.js";

type AnyRecords = Records<unknown, unknown, string, unknown>;
type AnyCollection = Collection<unknown, unknown, string, unknown>;

export function createCollection(context: Context, declared: readonly DeclaredIndex[]): unknown {
  const { store, layout, definitions } = context;
  const { name } = layout;
  const primary = { label: name, fields: [layout.keyField] };
  const targets = declared.map((index) => ({
    index,
    label: `index "${index.name}" of ${name}`,
    fields: indexFields(name, index),
  }));
  const records = (scope: Scope): AnyRecords => ({
    ...indexMethods(context, scope, primary),
    ...recordMethods(context, scope),
    by: Object.fromEntries(
      targets.map((one) => [one.index.name, indexMethods(context, scope, one, one.index)]),
    ),
  });
  const stored = async (options: CallOptions): Promise<StoredDefinition> =>
    definitions.parse(await store.get(layout.definitionKey, options)).stored;
  const checked = (options: CallOptions | undefined, call: string): CallOptions => {
    checkCall(options, call);
    return options ?? {};
  };
  const collection: AnyCollection = {
    ...records(storeScope(store)),
    name,
    in(tx) {
      if (typeof tx?.view !== "function" || !("attempt" in tx)) {
        throw new TypeError("in() requires the argument of a transaction's callback");
      }
      return records(transactionScope(tx, tx.view({ values: "string" })));
    },
    watch: (options) => watchRecords(context, options) as ReturnType<AnyCollection["watch"]>,
    async indexes(options) {
      const { indexes } = await stored(checked(options, "indexes()"));
      return indexes.map(({ name, fields, unique, state }) => ({
        name,
        fields: [...fields],
        unique,
        state,
      }));
    },
    async build(options) {
      checkOptions(options, { ...CALL_OPTIONS, onProgress: true }, "build()");
      const { onProgress, ...call } = options ?? {};
      const definition = await stored(call);
      await deleteDropped(context, definition, call);
      for (const index of definition.indexes) {
        if (index.state === "building") await buildIndex(context, index, { ...call, onProgress });
      }
    },
    dropIndex: async (index, options) => dropIndex(context, index, checked(options, "dropIndex()")),
    verify: async (options) => verify(context, false, checked(options, "verify()")),
    rebuild: async (options) => verify(context, true, checked(options, "rebuild()")),
  };
  return collection;
}

/**
 * Declares options in a table, with one row for each option's default and check. This file imports
 * nothing, so that the Raft core can use it.
 */

/**
 * Throws if the value is invalid. Each package has its own checks and messages.
 */
export type Check<Value> = (name: string, value: Value) => void;

/** A row for each of `Options`, in the order in which messages list them. */
export type OptionTable<Options> = {
  readonly [Name in keyof Required<Options>]: {
    readonly default?: Options[Name];
    readonly check?: Check<Exclude<Options[Name], undefined>>;
  };
};

/** Those of `Options` for which `Table` has a default. */
export type Defaults<Options, Table> = {
  -readonly [Name in keyof Options as Table extends Record<Name, { default: unknown }>
    ? Name
    : never]-?: Exclude<Options[Name], undefined>;
};

type Rows = Readonly<Record<string, { readonly default?: unknown; readonly check?: Check<never> }>>;

export function defaultsOf<Options, Table extends Rows>(table: Table): Defaults<Options, Table> {
  const defaults = Object.entries(table).map(([name, row]) => [name, row.default] as const);
  return definedOf(defaults) as Defaults<Options, Table>;
}

/** Adds the defaults to the own members of `given`, and checks the result. Unknown members stay. */
export function resolveTable<Options extends object, Table extends Rows>(
  table: Table,
  given: Options,
): Options & Defaults<Options, Table> {
  const resolved = { ...defaultsOf<object, Table>(table), ...definedOf(Object.entries(given)) };
  checkTable(table, resolved);
  return resolved as Options & Defaults<Options, Table>;
}

/** Reads only the options in `table`. Inherited members count, and null selects the default. */
export function readTable<Options extends object, Table extends Rows>(
  table: Table,
  given: Options,
): Defaults<Options, Table> {
  const entries = Object.keys(table).map((name) => [name, Reflect.get(given, name) ?? undefined]);
  return resolveTable(table, Object.fromEntries(entries) as Options);
}

export function checkTable(table: Rows, values: Readonly<Record<string, unknown>>): void {
  for (const [name, { check }] of Object.entries(table)) {
    if (values[name] !== undefined) check?.(name, values[name] as never);
  }
}

function definedOf(entries: (readonly [string, unknown])[]): Record<string, unknown> {
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

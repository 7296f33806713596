/** Deliberate bugs in schema changes and indexes, each with the rule that the deploy model finds broken. */
export const DEPLOY_BUGS = [
  {
    name: "markers are checked before a read, but not at its instant",
    file: "src/maintenance/current-reads.ts",
    before: "await read((tx, index) => query.findPending(tx, index));",
    after: "await read();",
    breaks: "a query is right or refused",
  },
  {
    name: "an index is ready before the migration that changes it",
    file: "src/format/migration-states.ts",
    before: "?.check?.unchanged.includes(index.id) !== true;",
    after: "?.check === undefined;",
    breaks: "a query is right or refused",
  },
  {
    name: "a migration runs twice",
    file: "src/records/codec/migrating-codec.ts",
    before: "const migrations = this.migrations.slice(version);",
    after: "const migrations = version < this.version ? this.migrations : [];",
    breaks: "a migration sees only records that lack it",
  },
  {
    name: "an entry stays when its record stops matching",
    file: "src/format/layout.ts",
    before: "if (this.#matches?.(a) !== this.#matches?.(b)) return false;",
    after: "if (this.#matches?.(a) === false && this.#matches(b)) return false;",
    breaks: "a partial index holds only records that match",
  },
  {
    name: "an index answers before it has its missing entries",
    file: "src/format/definition.ts",
    before: 'if (stored.state === "completing") return true;',
    after: "",
    breaks: "a query is right or refused",
  },
] as const;

import type { Migration, NamedMigration } from "../src/index.js";

export function allow(name: string, up: Migration): NamedMigration {
  return { name, up, olderVersions: "allow" };
}

export function refuse(name: string, up: Migration): NamedMigration {
  return { name, up, olderVersions: "refuse" };
}

import { openShared } from "@titan/bitcask/shared";

// Vite evaluates this module again after each edit, and never unloads the old copy.
const db = await openShared("./data", { values: "json" });

export async function countVisit(): Promise<string> {
  const { value } = await db.increment("visits");
  return `Visits: ${value}`;
}

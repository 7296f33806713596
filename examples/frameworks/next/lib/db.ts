import { openShared } from "@titan/bitcask/shared";

// Next.js loads this module once for each route, again after an edit, and in each build worker.
export const db = await openShared("./data", { values: "json" });

/**
 * Runs one step on one store, and prints its figures. It imports little, because the `once` step is
 * timed as a whole process.
 */
import { type Location, OPENERS } from "./stores.js";

export interface Job extends Location {
  readonly store: keyof typeof OPENERS;
  readonly step: "load" | "rates" | "once" | "load-documents" | "use-documents";
  /** The duration of one measurement. */
  readonly ms: number;
}

const job = JSON.parse(process.argv[2] ?? "") as Job;
const startedAt = performance.now();
const store = await OPENERS[job.store](job);
const openMs = performance.now() - startedAt;
let figures = {};
if (job.step === "once") {
  if ((await store.get("user:000001:1")) === undefined) throw new Error("a key is missing");
} else if (job.step.endsWith("documents")) {
  const { loadDocuments, useDocuments } = await import("./documents.js");
  figures = await (job.step === "load-documents"
    ? loadDocuments(store)
    : useDocuments(store, openMs));
} else {
  const { loadUsers, measureRates } = await import("./workloads.js");
  if (job.step === "load") await loadUsers(store);
  else figures = await measureRates(store, job.ms);
}
await store.close();
console.log(JSON.stringify(figures));

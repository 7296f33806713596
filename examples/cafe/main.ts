/** Runs the café until Ctrl-C: on a directory, or on the cluster that `TITAN_ENDPOINTS` names. */
import { join, resolve } from "node:path";
import { Bitcask, type KeyValueStore } from "@titan/bitcask";
import { optionsFromEnv, TitanClient } from "@titan/client";
import { openCafe } from "./orders.ts";
import { listen } from "./server.ts";

const directory = resolve("cafe-data");
const publicDirectory = join(import.meta.dirname, "public");
const cluster = optionsFromEnv();

await using db: KeyValueStore<string> =
  cluster.endpoints === undefined
    ? await Bitcask.open(directory, { values: "string" })
    : new TitanClient(cluster);
const cafe = await openCafe(db);
await using server = await listen({ cafe, publicDirectory }, Number(process.env["PORT"] || 3000));

const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stop.abort());
console.log(`The café is open at ${server.url}`);
console.log(`Its data is at ${cluster.endpoints?.join(", ") ?? directory}. Ctrl-C stops it.`);

// Once the running jobs have finished, `await using` closes the server and then the database.
await cafe.work(stop.signal);

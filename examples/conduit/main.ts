/** Runs Conduit until Ctrl-C: on a directory, or on the cluster that `TITAN_ENDPOINTS` names. */
import { once } from "node:events";
import { resolve } from "node:path";
import { Bitcask, type KeyValueStore } from "@titan/bitcask";
import { optionsFromEnv, TitanClient } from "@titan/client";
import { serveConduit } from "./server.ts";

const directory = resolve("conduit-data");
const cluster = optionsFromEnv();
// Under overload, a request is refused after this wait, instead of joining an ever longer line.
const options = { values: "string", maxWaitMs: 5_000 } as const;

await using db: KeyValueStore<string> =
  cluster.endpoints === undefined
    ? await Bitcask.open(directory, options)
    : new TitanClient({ ...cluster, ...options });
await using server = await serveConduit(db, { port: Number(process.env["PORT"] || 3000) });

const stopped = Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
console.log(`Conduit's API is at ${server.url}`);
console.log(`Its data is at ${cluster.endpoints?.join(", ") ?? directory}. Ctrl-C stops it.`);

// Afterwards, `await using` closes the server and then the database.
await Promise.race([stopped, server.working]);

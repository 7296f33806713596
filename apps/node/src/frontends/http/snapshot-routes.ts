/** Opens, renews and releases snapshots. The routes that read take their id as a parameter. */

import { z } from "zod";
import { invalidField } from "../../model/kv/kv-error.js";
import { keyOfUrl } from "./byte-fields.js";
import { READ, TIMEOUT, text } from "./parameters.js";
import { json, type QueryOf, route } from "./route.js";

const PATH = "/v1/snapshots/{snapshot}";

export const SNAPSHOT = { snapshot: text("Read at this snapshot, from POST /v1/snapshots.") };

/**
 * Returns the snapshot ID in a query, if it has one.
 * @throws KvError `FIELD_INVALID` if the query also has a read option such as `consistency`
 */
export function snapshotIdOf(
  query: QueryOf<typeof SNAPSHOT & typeof READ>,
): Uint8Array | undefined {
  if (query.snapshot === undefined) return undefined;
  refuseReadOptions(query);
  return keyOfUrl("snapshot", query.snapshot, "hex");
}

export function refuseReadOptions(query: QueryOf<typeof READ>): void {
  const other = Object.keys(READ).find((name) => name in query);
  if (other !== undefined) throw invalidField(other, "cannot be combined with snapshot");
}

export const OPEN_SNAPSHOT = route({
  operationId: "openSnapshot",
  method: "POST",
  path: "/v1/snapshots",
  summary: "Take a snapshot of all Raft keyspaces",
  query: TIMEOUT,
  responses: {
    200: {
      description: "The snapshot has every write that was acknowledged before the request.",
      content: json(
        z
          .object({
            snapshot: z.string(),
            takenAtMs: z.int().describe("In milliseconds since the Unix epoch."),
            leaseMs: z.int().describe("It ends after this time unless it is renewed."),
            maxAgeMs: z.int().describe("It ends after this time even if it is renewed."),
          })
          .meta({ id: "Snapshot" }),
      ),
    },
  },
  async serve(exchange) {
    const opened = await exchange.call("openSnapshot", { forBackup: false });
    const { takenAtMs, leaseMs, maxAgeMs } = opened;
    const snapshot = Buffer.from(opened.snapshotId).toString("hex");
    exchange.sendJson(200, { snapshot, takenAtMs, leaseMs, maxAgeMs });
  },
});

export const RENEW_SNAPSHOT = route({
  operationId: "renewSnapshot",
  method: "POST",
  path: PATH,
  summary: "Start a snapshot's lease again",
  query: {},
  responses: { 204: { description: "The lease was renewed." } },
  async serve(exchange, _query, rest) {
    await exchange.call("renewSnapshot", { snapshotId: keyOfUrl("snapshot", rest, "hex") });
    exchange.send(204, []);
  },
});

export const RELEASE_SNAPSHOT = route({
  operationId: "releaseSnapshot",
  method: "DELETE",
  path: PATH,
  summary: "Release a snapshot",
  query: {},
  responses: { 204: { description: "The snapshot has ended." } },
  async serve(exchange, _query, rest) {
    await exchange.call("releaseSnapshot", { snapshotId: keyOfUrl("snapshot", rest, "hex") });
    exchange.send(204, []);
  },
});

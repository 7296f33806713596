/** Reports where calls contend, for the status, the metrics and the log. */

import { ContentionStatus, type HotSpot } from "@titan/proto";
import { z } from "zod";
import { toMapKey } from "../model/kv/keyspace.js";
import type { Logger } from "../model/logger.js";
import { presentNodes } from "../model/map/cluster-map.js";
import type { MapView } from "../model/map/map-source.js";
import { json, peerCall, protobuf } from "../peer/peer-call.js";
import type { PeerCalls } from "../peer/peer-calls.js";
import { type ContendedPlace, type Contention, isHot, sumBy } from "../routing/contention.js";
import type { CollectionNames } from "./collection-names.js";

/** How much detail a caller receives. Each level includes those before it. */
export type ContentionDetail = "shards" | "collections" | "keys";

interface ContentionReportsDeps {
  readonly contention: Contention;
  readonly names: Pick<CollectionNames, "confirm">;
  readonly map: Pick<MapView, "current">;
  readonly peers: Pick<PeerCalls, "serve" | "call">;
  readonly logger: Logger;
}

const REQUEST = json(z.object({ withKeys: z.boolean() }));
const CONTENTION = peerCall(70, "contention", "plain", REQUEST, protobuf(ContentionStatus));
/** This leaves a peer the time to look up names. */
const PEER_TIMEOUT_MS = 1_000;
const MAX_SPOTS = 16;
const MAX_LOGGED_SPOTS = 3;
const NO_KEY = new Uint8Array(0);

export class ContentionReports {
  readonly #deps: ContentionReportsDeps;

  /** It must be constructed before the peer transport starts. */
  constructor(deps: ContentionReportsDeps) {
    this.#deps = deps;
    deps.contention.onHot = () => void this.#log();
    deps.peers.serve(CONTENTION, async ({ withKeys }) => {
      const [spots, keys] = await Promise.all([this.own(), withKeys ? this.own("keys") : []]);
      return { spots, keys, missingNodes: [] };
    });
  }

  /** Returns the hot spots that this node has counted. Never rejects. */
  async own(table: "collections" | "keys" = "collections"): Promise<HotSpot[]> {
    const places = this.#deps.contention.recent(table).slice(0, MAX_SPOTS);
    return hottest((await Promise.all(places.map((place) => this.#named(place)))).flat());
  }

  /**
   * Collects the hot spots of all nodes.
   * @param reachable the nodes to ask, so that a hung node does not delay a status call twice
   */
  async ofCluster(
    detail: ContentionDetail,
    reachable: readonly number[],
  ): Promise<ContentionStatus> {
    const { map, peers } = this.#deps;
    const nodes = presentNodes(map.current);
    const request = { withKeys: detail === "keys" };
    const ask = async (node: number): Promise<ContentionStatus | undefined> => {
      if (!reachable.includes(node)) return undefined;
      const answer = peers.call(node, CONTENTION, request, { timeoutMs: PEER_TIMEOUT_MS });
      return answer.catch(() => undefined);
    };
    const answers = await Promise.all(nodes.map(({ number }) => ask(number)));
    const hidden = detail === "shards" ? { keyspace: "", collection: "" } : {};
    const spots = answers.flatMap((answer) => answer?.spots ?? []);
    return {
      spots: hottest(spots.map((spot) => ({ ...spot, ...hidden }))),
      keys: hottest(answers.flatMap((answer) => answer?.keys ?? [])),
      missingNodes: nodes.filter((_, at) => answers[at] === undefined).map(({ id }) => id),
    };
  }

  /** The result is empty if the keyspace has been dropped. */
  async #named({ candidate, key, ...place }: ContendedPlace): Promise<HotSpot[]> {
    const { map, names } = this.#deps;
    const keyspace = map.current.keyspaces.find(({ number }) => number === place.keyspace)?.name;
    if (keyspace === undefined) return [];
    const isCollection = candidate !== undefined && (await names.confirm(keyspace, candidate));
    const collection = isCollection ? candidate : "";
    const bytes = key === undefined ? NO_KEY : Buffer.from(key, "latin1");
    return [{ ...place, keyspace, collection, key: bytes }];
  }

  async #log(): Promise<void> {
    const spots = (await this.own()).filter(isHot).slice(0, MAX_LOGGED_SPOTS);
    for (const { shard, keyspace, collection, conflicts, waits } of spots) {
      this.#deps.logger.info(
        { shard, keyspace, collection: collection || undefined, conflicts, waits },
        "calls contend for keys, which titan status --hot-keys lists",
      );
    }
  }
}

function hottest(spots: readonly HotSpot[]): HotSpot[] {
  const identityOf = ({ shard, keyspace, collection, key }: HotSpot): string =>
    `${shard} ${keyspace} ${collection} ${toMapKey(key)}`;
  return sumBy(spots, identityOf).slice(0, MAX_SPOTS);
}

/** What changes the map: commands of the meta group, and what comes of them. */

import type { z } from "zod";
import type { KvErrorCode } from "../kv/kv-error.js";
import type { ClusterMap } from "./cluster-map.js";
import type { mapCommandSchema } from "./map-schema.js";

/** What a node says of itself, and may change from start to start. */
export interface NodeFacts {
  readonly grpcAddr: string;
  readonly raftAddr: string;
  readonly zone: string;
  readonly weight: number;
}

export function factsOf({ grpcAddr, raftAddr, zone, weight }: NodeFacts): NodeFacts {
  return { grpcAddr, raftAddr, zone, weight };
}

export type MapCommand = z.output<typeof mapCommandSchema>;

/** The result of a command. `epoch` is that of the map which holds the change. */
export type MapResult =
  | {
      readonly type: "done";
      readonly epoch: number;
      /** Number of the node that was added, or of the keyspace that was made. */
      readonly number?: number | undefined;
    }
  | {
      readonly type: "refused";
      readonly code: KvErrorCode;
      readonly message: string;
      readonly metadata: Readonly<Record<string, string>>;
    };

/** The fields of one type of command. */
export type PartOf<Union extends { readonly type: string }, Type extends string> = Omit<
  Extract<Union, { readonly type: Type }>,
  "type"
>;

/** The map after a command, and the number of the node or keyspace that it made. */
export interface MapChange {
  readonly map: ClusterMap;
  readonly number: number | undefined;
}

export class MapRefusal extends Error {
  override readonly name: string = "MapRefusal";
  readonly result: MapResult;

  constructor(result: MapResult & { readonly type: "refused" }) {
    super(result.message);
    this.result = result;
  }
}

export function refuse(
  code: KvErrorCode,
  message: string,
  metadata: Readonly<Record<string, string>> = {},
): MapRefusal {
  return new MapRefusal({ type: "refused", code, message, metadata });
}

export function done(map: ClusterMap): MapChange {
  return { map, number: undefined };
}

export function changed(map: ClusterMap, change: Partial<ClusterMap>, number?: number): MapChange {
  return { map: { ...map, ...change, epoch: map.epoch + 1 }, number };
}

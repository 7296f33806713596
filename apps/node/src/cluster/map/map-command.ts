/** What changes the map: commands of the meta group, and what comes of them. */

import type { z } from "zod";
import type { KvErrorCode } from "../../kv/kv-error.js";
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

/** The same on all members. `epoch`: of the map that holds the change. */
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

/** The command of one type, without it. */
export type PartOf<Union extends { readonly type: string }, Type extends string> = Omit<
  Extract<Union, { readonly type: Type }>,
  "type"
>;

/** The map that comes of a command; `number` of what was made. */
export interface MapChange {
  readonly map: ClusterMap;
  readonly number: number | undefined;
}

/** Ends a command that cannot be done. */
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

/** Nothing has to change. */
export function done(map: ClusterMap): MapChange {
  return { map, number: undefined };
}

/** The next map. */
export function changed(map: ClusterMap, change: Partial<ClusterMap>, number?: number): MapChange {
  return { map: { ...map, ...change, epoch: map.epoch + 1 }, number };
}

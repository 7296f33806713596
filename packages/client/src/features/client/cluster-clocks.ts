/** Reads the clocks from which a queue takes its time. */
import type { CallOptions } from "@titan/kv-common";
import type { Caller } from "../../call/caller.js";
import { WITHOUT_WAITING } from "../../routing/cluster-identity.js";

/** @returns the cluster's time and the wall clock of a node, if the server tells both */
export async function readClocks(
  caller: Caller,
  options: CallOptions,
): Promise<readonly number[] | undefined> {
  const request = { ...WITHOUT_WAITING, site: true };
  const { site } = (await caller.call("getClusterMap", request, options)).answer;
  return site?.clusterTimeMs === undefined ? undefined : [site.clusterTimeMs, site.wallMs];
}

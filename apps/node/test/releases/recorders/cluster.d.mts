import type { ManagedProcess } from "@titan/testkit";
import type { Release } from "./release.mjs";

export function foundCluster(
  release: Release,
  folder: string,
  layout: { hosts: string[]; shards: number; lockPort: number; moreFlags?: string[] },
): Promise<{ nodes: ManagedProcess[]; facts: { peers: { grpcAddr: string }[] } }>;

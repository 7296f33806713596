/** A grid of nodes and shards. Each role has a symbol as well as a colour. */
import type { VNode } from "preact";
import type { Cluster, Shard } from "../../model/api.js";
import { Card } from "../../ui/layout.js";

const ROLES = {
  leader: { symbol: "L", name: "Leader" },
  follower: { symbol: "", name: "Follower" },
  joining: { symbol: "+", name: "Catching up" },
  leaving: { symbol: "−", name: "Moving away" },
  down: { symbol: "×", name: "Unreachable" },
};
type Role = keyof typeof ROLES;

export function lacksReplicas({ replicas }: Shard, replicationFactor: number): boolean {
  return replicas.filter(({ voter, reachable }) => voter && reachable).length < replicationFactor;
}

function roleOf({ replicas, leader, move }: Shard, nodeId: string): Role | undefined {
  const replica = replicas.find((one) => one.nodeId === nodeId);
  if (replica === undefined) return move?.to === nodeId ? "joining" : undefined;
  if (!replica.reachable) return "down";
  if (leader === nodeId) return "leader";
  if (move?.from === nodeId) return "leaving";
  return replica.voter ? "follower" : "joining";
}

export function ShardMap({ cluster: { nodes, shards } }: { cluster: Cluster }): VNode {
  const legend = Object.entries(ROLES).map(([role, { symbol, name }]) => (
    <span class="legend">
      <span class={`replica ${role}`} aria-hidden="true">
        {symbol}
      </span>
      {name}
    </span>
  ));
  return (
    <Card title="Shard map" note={legend}>
      <div class="scroll" tabIndex={0} role="group" aria-label="Replicas by node and shard">
        <table class="shard-map">
          <thead>
            <tr>
              <th scope="col">Shard</th>
              {shards.map(({ shard, leader }) => (
                <th scope="col" class={leader === undefined ? "problem" : ""}>
                  {shard}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {nodes.map(({ nodeId }) => (
              <tr>
                <th scope="row">{nodeId}</th>
                {shards.map((shard) => (
                  <td>{cellOf(shard, nodeId)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Card>
  );
}

function cellOf(shard: Shard, nodeId: string): VNode {
  const role = roleOf(shard, nodeId);
  if (role === undefined) return <span class="replica" />;
  const { symbol, name } = ROLES[role];
  return (
    <span class={`replica ${role}`} role="img" title={`Shard ${shard.shard} on ${nodeId}: ${name}`}>
      {symbol}
    </span>
  );
}

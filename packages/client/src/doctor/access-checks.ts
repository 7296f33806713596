/** Whether nodes that other machines can reach are protected. */
import type { NodeStatus } from "../features/admin/cluster-status.js";
import { type Finding, listed, ok, warning } from "./finding.js";

export function checkAccess(nodes: readonly NodeStatus[]): readonly Finding[] {
  const open: string[] = [];
  const plaintext: string[] = [];
  for (const { nodeId, access } of nodes) {
    if (access?.exposed !== true) continue;
    if (access.mode !== "on") open.push(nodeId);
    else if (!access.verifiesPeers) plaintext.push(nodeId);
  }
  const found: Finding[] = [];
  if (open.length > 0) {
    const meaning =
      `Access control is not on, and ${listed(open)} can be reached beyond loopback: anyone ` +
      "there can read and delete all data.";
    const advice = "Run titan access enable; see @titan/client/docs/operate/access-control.md.";
    found.push(warning("access", meaning, advice));
  }
  if (plaintext.length > 0) {
    const meaning =
      `TLS is not required by ${listed(plaintext)}: tokens can be intercepted, and anyone who ` +
      "reaches the Raft port can act as a node.";
    found.push(
      warning("access", meaning, "Move the cluster to TLS; see @titan/client/docs/operate/tls.md."),
    );
  }
  const isOn = nodes.length > 0 && nodes.every(({ access }) => access?.mode === "on");
  return found.length === 0 && isOn ? [ok("access", "Access control is on.")] : found;
}

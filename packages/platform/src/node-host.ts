/**
 * Names the machine of a node: the host of its advertised Raft address, in lower case and without
 * the brackets of IPv6. Placement and `doctor` assume that the nodes of one machine fail together.
 */
export function hostOfNode({ raftAddr }: { readonly raftAddr: string }): string {
  return raftAddr
    .replace(/:\d+$/, "")
    .replaceAll(/^\[|\]$/g, "")
    .toLowerCase();
}

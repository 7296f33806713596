/** The messages of the failure detector. See docs/formats/peer-calls.md. */
import { z } from "zod";

const claimSchema = z.object({
  node: z.int().positive(),
  incarnation: z.int().nonnegative(),
  isSuspect: z.boolean(),
});

/**
 * States that a node is alive or suspect. The incarnation is a counter that the node raises to
 * refute a suspicion. A claim with a higher incarnation overrides a lower one. At equal
 * incarnations, "suspect" overrides "alive".
 */
export type Claim = Readonly<z.output<typeof claimSchema>>;

/** The maximum number of claims piggybacked on one message. */
export const MAX_NEWS = 8;

export const messageSchema = z.object({
  type: z.enum(["ping", "ack", "ping-request", "relaying"]),
  /**
   * A claim about the node being probed. An ack carries that node's own claim, and other messages
   * carry the prober's.
   */
  subject: claimSchema,
  news: z.array(claimSchema).max(MAX_NEWS),
});

export type Message = Readonly<z.output<typeof messageSchema>>;

/** Returns the "alive" claim with the lowest incarnation that `claim` does not override. */
export function refutationOf({ node, incarnation, isSuspect }: Claim): Claim {
  return { node, incarnation: incarnation + Number(isSuspect), isSuspect: false };
}

/** The messages of the failure detector. See docs/formats/peer-calls.md. */
import { z } from "zod";

const claimSchema = z.object({
  node: z.int().positive(),
  incarnation: z.int().nonnegative(),
  isSuspect: z.boolean(),
});

/** A statement about a node. A higher incarnation wins, and within one incarnation suspicion wins. */
export type Claim = Readonly<z.output<typeof claimSchema>>;

/** The maximum number of claims piggybacked on one message. */
export const MAX_NEWS = 8;

export const messageSchema = z.object({
  type: z.enum(["ping", "ack", "ping-request", "relaying"]),
  /** The node being probed: in an ack its own claim, and otherwise that of the prober. */
  subject: claimSchema,
  news: z.array(claimSchema).max(MAX_NEWS),
});

export type Message = Readonly<z.output<typeof messageSchema>>;

/** The lowest claim of being alive that `claim` does not override. */
export function refutationOf({ node, incarnation, isSuspect }: Claim): Claim {
  return { node, incarnation: incarnation + Number(isSuspect), isSuspect: false };
}

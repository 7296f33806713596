/** Asks endpoints how they are. */
import { failureOf } from "../failure.js";
import type { CommandContext } from "../parse/command.js";
import type { StatusAnswer } from "../server-report.js";

type Asking = Pick<CommandContext, "ports" | "endpoints" | "call">;
/** With what made a call fail, for who has nothing else to tell. */
type Answer =
  | Extract<StatusAnswer, { kind: "status" }>
  | (Extract<StatusAnswer, { kind: "no-status" }> & { readonly error: unknown });

/**
 * With a client of its own: one for several endpoints takes no answer of nodes that are of another cluster, or of none yet.
 * Rejects only when the call's signal fires.
 */
export async function askOne(
  endpoint: string,
  { ports, call }: Pick<Asking, "ports" | "call">,
): Promise<Answer> {
  const client = await ports.openClient({ endpoints: [endpoint], timeoutMs: call.timeoutMs });
  try {
    return { kind: "status", status: await client.status(endpoint, call) };
  } catch (error) {
    if (call.signal.aborted) throw error;
    return { kind: "no-status", endpoint, failure: failureOf(error, [endpoint]), error };
  } finally {
    await client.close().catch(() => {});
  }
}

/**
 * Asks all at once, so that one that hangs costs no more than its own timeout. Rejects as {@link
 * askOne}.
 */
export function askAll(asking: Asking): Promise<readonly Answer[]> {
  return Promise.all(asking.endpoints.map((endpoint) => askOne(endpoint, asking)));
}

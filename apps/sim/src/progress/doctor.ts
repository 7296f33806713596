/** Runs `titan doctor` in the simulated world. */
import type { Check, GroupedDiagnosis, StatusAnswer } from "@titan/client/doctor";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimNode } from "../cluster/sim-node.js";

/** These findings mention nodes, but none of them points to a fault of this mode. */
const UNRELATED: readonly Check[] = ["access", "clocks", "even-leaders", "machines", "versions"];

/** Asks every endpoint through a client of its own, as the command does. */
export function runDoctor(operator: SimClient): Promise<GroupedDiagnosis> {
  const { nodes, libraries, world } = operator.cluster;
  return new Promise((resolve) => {
    operator.run(async () => {
      const answers = await Promise.all(nodes.map(({ address }) => ask(operator, address)));
      const diagnosis = libraries.diagnose(answers);
      world.note(operator.name, `doctor: ${complaintsOf(diagnosis).join(" | ") || "no problems"}`);
      world.after(0, () => resolve(diagnosis));
    });
  });
}

async function ask(operator: SimClient, endpoint: string): Promise<StatusAnswer> {
  const { isClientError } = operator.cluster.libraries;
  const sdk = operator.connect({ endpoints: [endpoint] });
  try {
    return { kind: "status", status: await sdk.status(endpoint) };
  } catch (error) {
    if (!isClientError(error)) throw error;
    return { kind: "no-status", endpoint, failure: { message: error.message } };
  } finally {
    await sdk.close();
  }
}

export function complaintsOf({ findings }: GroupedDiagnosis): string[] {
  return findings
    .filter(({ severity, check }) => severity !== "ok" && !UNRELATED.includes(check))
    .map(({ meaning }) => meaning);
}

/** Whether a problem or a warning mentions the node or its address. */
export function names(diagnosis: GroupedDiagnosis, { id, address }: SimNode): boolean {
  return complaintsOf(diagnosis).some(
    (meaning) => meaning.split(/\W/).includes(id) || meaning.includes(address),
  );
}

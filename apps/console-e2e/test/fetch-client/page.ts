/** The script of the test page. */
import type { TitanClient } from "@titan/client/fetch";
import { connect, SCENARIOS, type Scenario, toJson } from "./scenarios.js";

let client: TitanClient;

export const page = {
  connect(...given: Parameters<typeof connect>): void {
    client = connect(...given);
  },
  run: async (scenario: Scenario, argument: string) =>
    toJson(await SCENARIOS[scenario](client, argument)),
};

Object.assign(globalThis, { titan: page });

/** The test Worker. Its client is made outside any request, and serves all of them. */
import { connect, SCENARIOS, type Scenario, toJson } from "./scenarios.js";

const client = connect("http://127.0.0.1/titan", {
  // The limits are low, so that the test fails quickly if abandoned calls leak their slots.
  maxConcurrentCalls: 2,
  maxConcurrentScans: 2,
  maxConcurrentWatches: 2,
});

// oxlint-disable-next-line import/no-default-export -- Workers require it
export default {
  async fetch(request: Request): Promise<Response> {
    const [, scenario, argument = ""] = new URL(request.url).pathname.split("/");
    try {
      return new Response(toJson(await SCENARIOS[scenario as Scenario](client, argument)));
    } catch (error) {
      return new Response(toJson({ thrown: (error as Error).stack }));
    }
  },
};

/**
 * The process of a build's real nodes. They run apart from the programs, whose process could
 * otherwise never run out of work. Each message starts or stops the node of that name.
 */
import { importEntry } from "./libraries.mjs";
import { TIMEOUT_MS } from "./real-time.mjs";

const { TestCluster } = await importEntry(process.argv[2], "apps/node", "./testing");
const clusters = new Map();

async function serve({ start, stop, shards }) {
  if (stop !== undefined) {
    await clusters.get(stop).shutdown();
    return {};
  }
  const cluster = await TestCluster.start({
    nodes: 1,
    shards,
    apiAddr: "127.0.0.1:0",
    requestTimeout: TIMEOUT_MS,
    waitTimeoutMs: TIMEOUT_MS,
  });
  clusters.set(start, cluster);
  return {
    grpc: { endpoints: [cluster.endpoint("n1")] },
    fetch: { url: `http://${cluster.node("n1").apiAddress}` },
  };
}

process.on("message", (message) => void serve(message).then((answer) => process.send(answer)));
process.on("disconnect", () => process.exit());

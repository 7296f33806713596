import { say } from "../harness/suite.js";
import { type Demo, KEYSPACE, show, showEventually, showMembers } from "./stage.js";

export const staleReplica: Demo = {
  title: "A stale replica repaired",
  async run({ nodes: [node1, node2, node3] }) {
    const shop = node1.client.keyspace(KEYSPACE);
    const readNode3 = () => node3.client.keyspace(KEYSPACE).get("price", { consistency: "one" });
    await shop.put("price", "10", { consistency: "all" });
    show("price on node3", await readNode3(), "10");

    say("The price changes to 12 while node3 is down.");
    await node3.process.kill();
    await shop.put("price", "12");

    say("node3 restarts while the others are down, so it can only return its own copy.");
    await Promise.all([node1.process.kill(), node2.process.kill()]);
    node3.process.start();
    await showEventually("price on node3", readNode3, "10");

    say("node2 returns. A quorum read finds both versions, and repairs the older one.");
    node2.process.start();
    await node2.process.listening();
    await showMembers(node3, "dead", "alive", "alive");
    show("price at quorum", await node3.client.keyspace(KEYSPACE).get("price"), "12");

    say("Killing node2 again leaves only the repaired copy.");
    await node2.process.kill();
    await showEventually("price on node3", readNode3, "12");
  },
};

import { say } from "../harness/suite.js";
import { type Demo, KEYSPACE, resultOf, show, showMembers } from "./stage.js";

export const lostNode: Demo = {
  title: "A lost node",
  async run({ nodes: [node1, node2, node3] }) {
    const shop = node1.client.keyspace(KEYSPACE);
    show("put order:1 = tea", await resultOf(shop.put("order:1", "tea")), "ok");

    say("Killing node3. Two nodes are still a quorum.");
    await node3.process.kill();
    show("get order:1", await shop.get("order:1"), "tea");
    show("put order:2 = milk", await resultOf(shop.put("order:2", "milk")), "ok");
    await showMembers(node1, "alive", "alive", "dead");

    say("Killing node2 as well. The last node serves only at consistency 'one'.");
    await node2.process.kill();
    const refused = shop.get("order:2", { timeoutMs: 1_000 });
    show("get order:2 at quorum", await resultOf(refused), "QUORUM_UNAVAILABLE");
    const one = { consistency: "one" } as const;
    show("get order:2 at one", await shop.get("order:2", one), "milk");
    show("put order:3 = jam at one", await resultOf(shop.put("order:3", "jam", one)), "ok");
    await showMembers(node1, "alive", "dead", "dead");

    say("Restarting both. No write was lost.");
    for (const { process } of [node2, node3]) process.start();
    await Promise.all([node2, node3].map(({ process }) => process.listening()));
    await showMembers(node1, "alive", "alive", "alive");
    const keys = ["order:1", "order:2", "order:3"];
    const orders = await node3.client.keyspace(KEYSPACE).getMany(keys, { consistency: "all" });
    show("all orders, through node3", orders, ["tea", "milk", "jam"]);
  },
};

import { ORSet } from "@titan/versions";
import { say } from "../harness/suite.js";
import {
  cartsOf,
  type Demo,
  type DemoNode,
  itemsOf,
  show,
  showEventually,
  showMembers,
} from "./stage.js";

const ONE = { consistency: "one" } as const;

export const partition: Demo = {
  title: "A partition healed",
  async run({ nodes, network }) {
    const [node1, , node3] = nodes;
    const cartOn = async (node: DemoNode) =>
      itemsOf((await cartsOf(node).get("cart:2", ONE)).value);
    await cartsOf(node1).update("cart:2", (cart) => ORSet.add(cart, "tea"), { consistency: "all" });
    show("cart on node3", await cartOn(node3), ["tea"]);

    say("Cutting node3 off from the others.");
    network.part([0, 1], [2]);
    await showMembers(node1, "alive", "alive", "dead");
    await showMembers(node3, "dead", "dead", "alive");

    say("Both sides accept writes: node1 adds milk at 'quorum', and node3 adds jam at 'one'.");
    await cartsOf(node1).update("cart:2", (cart) => ORSet.add(cart, "milk"));
    await cartsOf(node3).update("cart:2", (cart) => ORSet.add(cart, "jam"), ONE);
    show("cart on node1", await cartOn(node1), ["milk", "tea"]);
    show("cart on node3", await cartOn(node3), ["jam", "tea"]);

    say("Healing the network. Every node receives the writes of both sides.");
    // Discards the messages that the proxies held back, so that only repair can carry the writes.
    for (const place of nodes.keys()) network.sever(place);
    network.heal();
    for (const node of nodes) {
      await showMembers(node, "alive", "alive", "alive");
      await showEventually(`cart on ${node.id}`, () => cartOn(node), ["jam", "milk", "tea"]);
    }
  },
};

import { ORSet } from "@titan/versions";
import { say } from "../harness/suite.js";
import { cartsOf, type Demo, itemsOf, show } from "./stage.js";

export const concurrentCarts: Demo = {
  title: "Concurrent carts",
  async run({ nodes: [node1, node2] }) {
    const [phone, laptop] = [cartsOf(node1), cartsOf(node2)];
    await phone.update("cart", (cart) => ORSet.add(cart, "tea"));

    say("A phone and a laptop read the same cart through different nodes.");
    const [onPhone, onLaptop] = [await phone.get("cart"), await laptop.get("cart")];
    show("phone", itemsOf(onPhone.value), ["tea"]);
    show("laptop", itemsOf(onLaptop.value), ["tea"]);

    say("The phone adds milk, while the laptop replaces tea with coffee. Both versions are kept.");
    await phone.put("cart", ORSet.add(onPhone.value, "milk"), { context: onPhone.context });
    const replaced = ORSet.add(ORSet.remove(onLaptop.value, "tea"), "coffee");
    await laptop.put("cart", replaced, { context: onLaptop.context });
    const { value, values } = await phone.get("cart");
    const siblings = values.map((cart) => itemsOf(cart).join(" + ")).sort();
    show("siblings", siblings, ["coffee", "milk + tea"]);
    show("merged", itemsOf(value), ["coffee", "milk"]);

    say("The next update adds sugar, and replaces both siblings.");
    await phone.update("cart", (cart) => ORSet.add(cart, "sugar"));
    const resolved = await laptop.get("cart");
    show("siblings", resolved.values.length, 1);
    show("cart", itemsOf(resolved.value), ["coffee", "milk", "sugar"]);
  },
};

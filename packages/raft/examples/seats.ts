import { openService } from "@titan/raft/service";

const peers = { 1: "127.0.0.1:7101", 2: "127.0.0.1:7102", 3: "127.0.0.1:7103" };
const seats: Record<string, string> = {};
const start = (nodeId: number) =>
  openService({
    nodeId,
    peers,
    directory: `seats-${nodeId}`,
    initial: { seats },
    apply: (state, { seat, name }: { seat: string; name: string }) => (state.seats[seat] ??= name),
  });

// Each member usually runs on its own machine.
const [one, two, three] = await Promise.all([start(1), start(2), start(3)]);
console.log(await one.execute({ seat: "12A", name: "first" }));
await one.close(); // The other two are a majority.
console.log(await two.execute({ seat: "12A", name: "second" }));
console.log(await three.read((state) => state.seats));
await Promise.all([two.close(), three.close()]);

// node tickets.js ID HTTP_PORT ADDRESS MEMBERS
// MEMBERS is the founders' addresses, separated by commas, or the address of one member to join.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { isRaftServiceError, openService } from "@titan/raft/service";

const [id, port, address = "", members = ""] = process.argv.slice(2);
const founders = members.split(",");
const peers = Object.fromEntries(founders.map((founder, at) => [at + 1, founder]));
const tickets = await openService({
  nodeId: Number(id),
  directory: `tickets-${id}`,
  address,
  ...(founders.includes(address) ? { peers } : { join: members }),
  initial: { holders: [] as string[] },
  apply: (state, holder: string) => ({ ticket: state.holders.push(holder) }),
});

createServer(async (request, response) => {
  try {
    const isSale = request.method === "POST";
    const answer = await (isSale ? tickets.execute(await text(request)) : tickets.read());
    response.end(JSON.stringify({ ...answer, leader: tickets.status().leader }));
  } catch (error) {
    const outcome = isRaftServiceError(error) ? error.outcome : "not-applied";
    response.writeHead(503).end(JSON.stringify({ error: String(error), outcome }));
  }
}).listen(Number(port), "127.0.0.1", () => console.log("ready"));

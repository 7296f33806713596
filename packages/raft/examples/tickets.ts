// node tickets.js ID HTTP_PORT ADDRESS MEMBERS
// MEMBERS is the founders' addresses, separated by commas, or the address of one member to join.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { openService, type RaftServiceError } from "@titan/raft/service";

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

createServer((request, response) => {
  const reply = (status: number, body: object) =>
    response.writeHead(status).end(JSON.stringify({ ...body, leader: tickets.status().leader }));
  text(request)
    .then<object>((name) => (request.method === "POST" ? tickets.execute(name) : tickets.read()))
    .then((answer) => reply(200, answer))
    .catch(({ message, outcome }: RaftServiceError) => reply(503, { error: message, outcome }));
}).listen(Number(port), "127.0.0.1", () => console.log("ready"));

// Stands in for Docker's DNS server: node dns.mjs NAME=ADDRESS...
import { createSocket } from "node:dgram";

const HEADER_BYTES = 12;
const addresses = new Map(process.argv.slice(2).map((pair) => pair.split("=")));
const socket = createSocket("udp4").bind(53, "127.0.0.11");
socket.on("message", (query, { address, port }) => {
  // The names have one label.
  const name = query.toString("latin1", HEADER_BYTES + 1, HEADER_BYTES + 1 + query[HEADER_BYTES]);
  const octets = addresses.get(name)?.split(".").map(Number);
  const flagsAndCounts = [0x81, octets ? 0x80 : 0x83, 0, 1, 0, octets ? 1 : 0, 0, 0, 0, 0];
  const record = octets ? [0xc0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...octets] : [];
  const response = Buffer.concat([query, Buffer.from(record)]);
  response.set(flagsAndCounts, 2);
  socket.send(response, port, address);
});

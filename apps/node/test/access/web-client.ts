/** As `raw-client.ts`, over gRPC-Web with TLS. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { type Agent, request } from "node:https";
import { SERVICES } from "@titan/proto";
import { createChannel, createClient, Metadata } from "nice-grpc-web";
import type { RawClient } from "./raw-client.js";

type Transport = NonNullable<Parameters<typeof createChannel>[1]>;

export function webClient(address: string, agent: Agent, token?: string): RawClient {
  const channel = createChannel(`https://${address}`, transportOver(agent, token));
  const clients = Object.values(SERVICES).map((one) => createClient(one, channel));
  return Object.assign({}, ...clients) as RawClient;
}

/** The library's own transports take no certificates. */
function transportOver(agent: Agent, token: string | undefined): Transport {
  const headers = {
    "content-type": "application/grpc-web+proto",
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  return async function* transport({ url, body }) {
    const parts: Uint8Array[] = [];
    for await (const part of body) parts.push(part);
    const sent = request(url, { method: "POST", agent, headers }).end(Buffer.concat(parts));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    yield { type: "header", header: Metadata() };
    for await (const data of response) yield { type: "data", data: data as Buffer };
  };
}

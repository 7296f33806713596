/** A plain gRPC client, without the SDK's retries and routing. */
import { type Methods, SERVICES } from "@titan/proto";
import { type Channel, type Client, ClientError, createClient, Metadata, Status } from "nice-grpc";

export type RawClient = Client<{ name: string; fullName: string; methods: Methods }>;

export function rawClient(channel: Channel, token?: string): RawClient {
  const metadata = Metadata(token === undefined ? {} : { authorization: `Bearer ${token}` });
  const clients = Object.values(SERVICES).map((one) =>
    createClient(one, channel, { "*": { metadata } }),
  );
  return Object.assign({}, ...clients) as RawClient;
}

/** The name of the gRPC status of a call, or of a stream's first frame. */
export async function statusOf(call: Promise<unknown> | AsyncIterable<unknown>): Promise<string> {
  try {
    if (call instanceof Promise) await call;
    else for await (const _frame of call) break;
    return "OK";
  } catch (error) {
    if (error instanceof ClientError) return Status[error.code];
    throw error;
  }
}

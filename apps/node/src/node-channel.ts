/** gRPC channels from this node to others. */
import { type Channel, ChannelCredentials, createChannel } from "nice-grpc";
import { hostOf, type NodeTls } from "./tls/node-tls.js";

const OPTIONS = {
  // Statistics for each call and message that nobody reads.
  "grpc.enable_channelz": 0,
  // Nodes are on an internal network, for which the proxy in http_proxy is not meant.
  "grpc.enable_http_proxy": 0,
} as const;

export function openNodeChannel(address: string, tls: NodeTls | undefined): Channel {
  const dial = tls?.dialOptions(hostOf(address));
  if (dial === undefined) return createChannel(address, undefined, OPTIONS);
  const { secureContext, servername, ...verify } = dial;
  return createChannel(address, ChannelCredentials.createFromSecureContext(secureContext, verify), {
    ...OPTIONS,
    "grpc.ssl_target_name_override": servername,
    "grpc.use_local_subchannel_pool": 1,
  });
}

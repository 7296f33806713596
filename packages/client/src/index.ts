/** The SDK of Titan. */
export * from "./common-exports.js";
export {
  type CredentialOptions,
  optionsFromEnv,
  type TlsOptions,
} from "./model/credential-options.js";
export type { ClientOptions } from "./model/options.js";
export type { ClientPorts, Connection, Endpoint, OnLeader, Transport } from "./model/ports.js";
export { RpcFailure } from "./model/ports.js";
export type { TitanClientConstructor } from "./titan-client.js";
export { TitanClient } from "./titan-client.js";

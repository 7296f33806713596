/** The SDK of Titan. */
export * from "./common-exports.js";
export type { ClientOptions } from "./options.js";
export type { ClientPorts, Connection, Endpoint, Transport } from "./ports.js";
export { RpcFailure } from "./ports.js";
export type { TitanClientConstructor } from "./titan-client.js";
export { TitanClient } from "./titan-client.js";
export {
  type CredentialOptions,
  optionsFromEnv,
  type TlsOptions,
} from "./transport/credential-options.js";

/** The SDK of Titan over `fetch`, for browsers, edge functions and any other runtime. */
export * from "../common-exports.js";
export type { Ports as FetchPorts, TitanClientConstructor } from "./fetch-client.js";
export { TitanClient } from "./fetch-client.js";
export type { ClientOptions, Fetch } from "./fetch-options.js";

// Clients are disposable. Without @types/node, only `"lib": ["esnext"]` would declare these.
declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
    readonly dispose: unique symbol;
  }
  interface Disposable {
    [Symbol.dispose](): void;
  }
  interface AsyncDisposable {
    [Symbol.asyncDispose](): PromiseLike<void>;
  }
}

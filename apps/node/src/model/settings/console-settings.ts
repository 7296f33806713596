/** The settings of the web console. */

import { z } from "zod";
import { isWildcard, splitAddress } from "./host-port.js";
import { hostPort, setting, textList } from "./value-types.js";

const PROBLEM = 'expected URLs without wildcards, for example "https://titan.example.com"';
const url = z
  .string()
  .refine((text) => /^https?:\/\/[^*]+$/i.test(text) && URL.canParse(text), PROBLEM);

export function urlList() {
  return textList(PROBLEM).pipe(z.array(url));
}

export const CONSOLE_SETTINGS = {
  consoleAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Address to serve the web console on, with the same TLS and access rules as gRPC. If unset, there is no console.",
  ),
  consoleOrigins: setting(
    urlList().optional(),
    "URL,...",
    "URLs at which browsers reach the console, such as that of a proxy. IP addresses, localhost and the node's advertised name are always allowed.",
  ),
};

/** Where a browser on the node's machine finds the console. */
export function consoleUrl(address: string, usesTls: boolean): string {
  const host = isWildcard(address) ? `localhost:${splitAddress(address).port}` : address;
  return `${usesTls ? "https" : "http"}://${host}/`;
}

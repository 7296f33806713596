/** The settings of the HTTP API. */

import { z } from "zod";
import { urlList } from "./console-settings.js";
import { hostPort, setting, textList, yesOrNo } from "./value-types.js";

const PROBLEM = 'expected host names without ports, for example "kv.example.com,*.titan.svc"';
const hostName = z.string().regex(/^(\*|(\*\.)?[\w-]+(\.[\w-]+)*)$/, PROBLEM);

export const API_SETTINGS = {
  apiAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Address to serve the HTTP API on, with the same TLS, access rules and limits as gRPC. If unset, there is no HTTP API.",
  ),
  apiHosts: setting(
    textList(PROBLEM).pipe(z.array(hostName)).optional(),
    "NAME,...",
    "Host names by which clients reach the HTTP API, such as that of a load balancer. A name may begin with a wildcard. IP addresses, localhost, the node's advertised name and the names in its certificate are always allowed.",
  ),
  apiOrigins: setting(
    urlList().optional(),
    "URL,...",
    "Origins of the web pages that may call the HTTP API (CORS). If unset, no other site may.",
  ),
  apiHttp2: setting(
    yesOrNo().default(true),
    "",
    "With TLS, offer HTTP/2 on the HTTP API's port. With --api-http2=false, all clients get HTTP/1.1.",
  ),
};

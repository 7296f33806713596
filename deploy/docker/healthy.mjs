/**
 * The container's health check. It exits with 0 if titan-node is serving. It calls grpc.health.v1
 * over plain HTTP/2, because loading a gRPC client for each check would cost a tenth of a CPU.
 */
import { readFileSync } from "node:fs";
import { connect } from "node:http2";

const ANSWER_MS = 2500;
/** An empty request, which asks for the health of the whole server. */
const EVERYTHING = Buffer.alloc(5);
/** A frame whose message says `status: SERVING`. */
const SERVING = Buffer.from([0, 0, 0, 0, 2, 0x08, 0x01]);

/** Matches the setting. Other strings and comments match too, so that their content is skipped. */
const GRPC_ADDR_IN_FILE = /"grpcAddr"\s*:\s*"([^"]*)"|"(?:\\.|[^"\\])*"|\/\/.*|\/\*[\s\S]*?\*\//g;

/** The flag, variable and default of the address with each --compat. */
const MODES = {
  "titan-kv": ["address", undefined, ":50051"],
  kvstore: ["listen", undefined, ":50051"],
  distkv: ["address", process.env.ADDRESS, ":8080"],
};

/** With --compat, flags may have one dash. */
function flag(name) {
  const words = readFileSync("/proc/1/cmdline", "utf8").split("\0");
  const at = words.findLastIndex((word) => new RegExp(`^--?${name}(=|$)`).test(word));
  if (at < 0) return undefined;
  const equals = words[at].indexOf("=");
  return equals < 0 ? words[at + 1] : words[at].slice(equals + 1);
}

function addressInFile(path) {
  if (!path) return undefined;
  // Addresses are ASCII, so dropping NUL bytes is enough to read UTF-16.
  const text = readFileSync(path, "latin1").replaceAll("\0", "");
  return [...text.matchAll(GRPC_ADDR_IN_FILE)].findLast((match) => match[1])?.[1];
}

/**
 * Finds the gRPC address by the same precedence as titan-node, whose own code takes too long to
 * load for each check.
 */
function listenAddress() {
  const { TITAN_GRPC_ADDR, GRPC_ADDR, TITAN_CONFIG, TITAN_COMPAT } = process.env;
  const [ownFlag, ownVariable, preset = ":7420"] = MODES[flag("compat") ?? TITAN_COMPAT] ?? [];
  const byFlag = flag("grpc-addr") || (ownFlag && flag(ownFlag));
  const given = byFlag || TITAN_GRPC_ADDR || ownVariable || GRPC_ADDR;
  return given || addressInFile(flag("config") ?? TITAN_CONFIG) || preset;
}

const address = listenAddress()
  .replace(/^(0\.0\.0\.0)?(?=:\d+$)/, "127.0.0.1")
  .replace("[::]", "[::1]");
const session = connect(`http://${address}`);
const fail = (why) => {
  console.error(`not serving at ${address}: ${why}`);
  process.exit(1);
};
setTimeout(() => fail("no answer"), ANSWER_MS);
session.once("error", (error) => fail(error.message));
const call = session.request({
  ":method": "POST",
  ":path": "/grpc.health.v1.Health/Check",
  "content-type": "application/grpc",
  te: "trailers",
});
const answer = [];
call.on("data", (chunk) => answer.push(chunk));
call.once("error", (error) => fail(error.message));
call.once("end", () => {
  if (Buffer.concat(answer).equals(SERVING)) process.exit(0);
  fail("it is starting or stopping, or is empty and waits for titan init; its log says which");
});
call.end(EVERYTHING);

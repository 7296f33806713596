import { afterEach, expect, test, vi } from "vitest";
import { GlobalFetch } from "../../src/fetch/global-fetch.js";
import { TitanClient } from "../../src/fetch/index.js";

const url = "https://kv.example.com";
const DISPATCHER = Symbol.for("undici.globalDispatcher.2");

afterEach(() => {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

test("Node.js 26 uses HTTP/1.1 on the global dispatcher, until a gateway refuses that", async () => {
  // Where the runtime has one, it cannot be redefined.
  if (!(DISPATCHER in globalThis)) vi.stubGlobal(DISPATCHER, { dispatch() {} });
  const dispatch = vi.spyOn(Reflect.get(globalThis, DISPATCHER), "dispatch").mockReturnValue(true);
  vi.stubGlobal("process", Object.create(process, { versions: { value: { undici: "8.1.0" } } }));
  const fetch = vi.fn();
  vi.stubGlobal("fetch", fetch);
  const { send } = new GlobalFetch(url);
  fetch.mockRejectedValueOnce(new TypeError("reset"));
  await expect(send(url, {})).rejects.toThrow("reset");
  const handler = { onRequestStart() {} };
  fetch.mock.calls[0]![1].dispatcher.dispatch({ path: "/" }, handler);
  expect(dispatch.mock.calls).toEqual([[{ path: "/", allowH2: false }, handler]]);

  const cause = Object.assign(new Error(), { code: "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL" });
  fetch.mockRejectedValueOnce(new TypeError("fetch failed", { cause }));
  await send(url, {});
  await send(url, {});
  const usedHttp1 = fetch.mock.calls.map(([, init]) => "dispatcher" in init);
  expect(usedHttp1).toEqual([true, true, false, false]);
});

test("on Deno, the client replaces an unresponsive HTTP/2 connection, and closes the replacement", async () => {
  const close = vi.fn();
  const createHttpClient = vi.fn(() => ({ close }));
  vi.stubGlobal("Deno", { createHttpClient });
  vi.stubGlobal("fetch", (_url: string, init: object) =>
    "client" in init ? new Response(null, { status: 403 }) : new Promise(() => {}),
  );
  const client = new TitanClient({ url, timeoutMs: 60_000 });
  await expect(client.keys().next()).rejects.toMatchObject({ code: "CLIENT_PERMISSION_DENIED" });
  await client.close();
  expect(createHttpClient.mock.calls).toEqual([[{ http2: false }]]);
  expect(close).toHaveBeenCalledOnce();
});

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get, type RequestOptions } from "node:https";
import { text } from "node:stream/consumers";
import { TestAuthority } from "@titan/testkit";
import { expect, test } from "vitest";
import { withNodes } from "../cluster/support/nodes.js";

test("with TLS the metrics obey the policy for clients, and the probes stay open", async () => {
  await withNodes(async (nodes) => {
    const authority = await TestAuthority.create(nodes.dataDir(""));
    const files = await authority.node();
    const { httpAddress } = await nodes.start({
      ...files,
      shards: 1,
      httpAddr: "127.0.0.1:0",
      tlsClientAuth: "RequireAndVerifyClientCert",
    });
    const ask = async (path: string, options: RequestOptions = {}): Promise<string> => {
      const request = get(`https://${httpAddress}${path}`, { ca: authority.pem, ...options });
      const [response] = (await once(request, "response")) as [IncomingMessage];
      return `${response.statusCode} ${await text(response)}`;
    };
    expect(await ask("/readyz")).toMatch(/^200/);
    expect(await ask("/metrics")).toMatch(/^403 .*client certificate is required/);
    expect((await fetch(`http://${httpAddress}/livez`)).status).toBe(200);
    expect(await (await fetch(`http://${httpAddress}/metrics`)).text()).toContain("requires TLS");

    const { certFile, keyFile } = await authority.client("prometheus");
    const page = await ask("/metrics", {
      cert: readFileSync(certFile),
      key: readFileSync(keyFile),
    });
    const expiry = Date.parse(new X509Certificate(readFileSync(files.tlsCertFile)).validTo) / 1000;
    expect(page).toContain(`expiry_timestamp_seconds{certificate="node"} ${expiry}\n`);
  });
});

/** A restorer stops before changes that the standby cannot take, and leaves it whole. */
import { promote } from "@titan/client/backup";
import { expect, test } from "vitest";
import { contents, Sites } from "./sites.js";

test.concurrent("keys that the primary later puts under access control never reach a standby without access control", async () => {
  await using sites = await Sites.start();
  const { primary, standby, to, storage } = sites;
  await sites.from.access.createUser("shipper", { roles: ["admin"] });
  await sites.from.access.createUser("owner", { roles: ["admin"] });
  const { token: shipper } = await sites.from.access.createToken("shipper");
  const from = sites.connect(primary, { token: shipper });
  await from.put("public", "1");
  sites.follow({}, from);
  await sites.saved();
  const anonymous = sites.restore();
  await sites.shipped();
  const refused = /access control was on.*--token-file/;
  await from.access.setMode("on");
  // The standby has this user already, without the token.
  const { token } = await from.access.createToken("owner");
  await from.put("secret", "1");
  expect(await anonymous.ended).toMatchObject({ message: expect.stringMatching(refused) });
  await sites.saved();
  await expect(promote(to, storage, { force: true })).rejects.toThrow(refused);
  expect((await to.status()).cluster?.standby?.state).toBe("following");
  expect(await contents(to)).toEqual({ public: "1" });

  const owner = sites.connect(standby, { token });
  sites.restore({}, owner);
  await sites.shipped(owner);
  expect(await owner.get("secret")).toBe("1");
  await expect(to.get("public")).rejects.toMatchObject({ reason: "UNAUTHENTICATED" });
});

test.concurrent.for(["base", "delta"])(
  "a %s with a value above the standby's size limit is applied once the limit is raised",
  async (where) => {
    await using sites = await Sites.start({ maxValueBytes: 1_000 });
    const { from, to, standby } = sites;
    const writeLarge = () => from.put("large", "x".repeat(2_000));
    await from.put("a", "1");
    if (where === "base") await writeLarge();
    sites.follow();
    await sites.saved();
    const restorer = sites.restore();
    if (where === "delta") await sites.shipped().then(writeLarge);
    expect(String(await restorer.ended)).toMatch(/2000 bytes.*--max-value-bytes from 1000/);
    if (where === "base") expect((await to.status()).cluster?.standby?.state).toBe("empty");
    else expect(await to.getMany(["a", "large"], { consistent: true })).toEqual(["1", undefined]);

    await standby.stop("n1");
    Object.assign(sites.standbyOptions, { maxValueBytes: 2_000 });
    await standby.start("n1");
    sites.restore();
    await sites.shipped();
    expect(await contents(to)).toEqual(await contents(from));
  },
);

test.concurrent("a user of the primary never gains the grants of the standby's own role", async () => {
  await using sites = await Sites.start();
  const { from, to } = sites;
  await to.access.grantRole("app", [{ permission: "read", keyspace: "*" }]);
  await from.access.grantRole("app", [{ permission: "read", keyspace: "default", prefix: "app/" }]);
  await from.access.createUser("shop", { roles: ["app"] });
  // A user that both sites have is the standby's own, and gains nothing.
  await to.access.grantRole("ops", [{ permission: "write", keyspace: "*" }]);
  await from.access.grantRole("ops", [{ permission: "read", keyspace: "*" }]);
  for (const site of [from, to]) await site.access.createUser("ops", { roles: ["ops"] });
  await from.put("a", "1");
  sites.follow();
  await sites.saved();
  const message = expect.stringMatching(/own role app has grants.*user shop/);
  expect(await sites.restore().ended).toMatchObject({ message });
  await to.access.deleteRole("app");
  await to.access.grantRole("app", [{ permission: "read", keyspace: "default", prefix: "app/x" }]);
  sites.restore();
  await sites.shipped();
  expect(await contents(to)).toEqual({ a: "1" });
});

test.concurrent("a standby that has loaded an incomplete base is promoted only with acceptPartial", async () => {
  await using sites = await Sites.start({}, { nodes: 3 });
  const { from, to, primary } = sites;
  await from.admin.createKeyspace("carts", { quorum: { r: 3, w: 1 } });
  await primary.settled();
  await from.keyspace("carts").put("a", "1");
  await primary.stop("n3");
  sites.follow();
  await sites.saved();
  const restorer = sites.restore();
  await sites.shipped();
  await from.put("later", "1");
  await sites.shipped();
  await restorer.stop();
  expect(sites.warnings).toContainEqual(expect.stringContaining("may lack acknowledged writes"));
  const promoting = (options = {}) => promote(to, undefined, { force: true, ...options });
  await expect(promoting()).rejects.toThrow(/may lack acknowledged writes.*--accept-partial/);
  await promoting({ acceptPartial: true });
  await to.put("promoted", "1");
});

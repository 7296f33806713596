/** The forms of the file `listen-address` that releases have written. */
import { expect, test } from "vitest";
import { readRecord } from "../../src/cluster/join/address-record.js";
import { silentLogger } from "../../src/model/logger.js";

test.each([
  ["06984175", "a listed node", '{"host":"db3","ip":"10.0.0.3","advertised":"db3"}\n'],
  [
    "aeb374e7",
    "a joined node",
    '{"ip":"10.0.0.3","interface":"eth0","lookups":[{"host":"db1","ips":["10.0.0.1"]}]}\n',
  ],
])("the address that release %s recorded for %s is read whole", async (_release, _node, text) => {
  const directory = { textOf: async () => text, mark: async () => {} };
  expect(await readRecord({ directory, logger: silentLogger })).toEqual(JSON.parse(text));
});

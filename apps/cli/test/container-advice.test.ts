import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

test.each(["get k", "status", "doctor"])(
  "in the image, `%s` advises waiting for the node instead of `npm start`",
  async (command) => {
    const client = testClient();
    client.failures.push({
      code: "CLIENT_UNAVAILABLE",
      outcome: "not-applied",
      message: "cannot connect to 127.0.0.1:7420",
    });
    const env = { TITAN_IN_CONTAINER: "true" };
    const { stdout, stderr } = await titan(command.split(" "), { client, env });
    expect(stdout + stderr).toContain("titan doctor --wait");
    expect(stdout + stderr).not.toContain("npm start");
  },
);

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type ConfigChange,
  decodeConfigChange,
  encodeConfigChange,
  encodeSingleConfigChange,
  entersJoint,
  formatMemberChanges,
  LEAVE_JOINT,
  leavesJoint,
  type MemberChange,
  parseMemberChanges,
} from "./config-change.js";
import { toNodeId } from "./ids.js";

const memberChange: fc.Arbitrary<MemberChange> = fc.record({
  operation: fc.constantFrom("add-voter", "remove", "update", "add-learner"),
  node: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }).map(toNodeId),
});

const configChange: fc.Arbitrary<ConfigChange> = fc
  .record({
    transition: fc.constantFrom("auto" as const, "implicit" as const, "explicit" as const),
    changes: fc.array(memberChange, { maxLength: 200 }),
    context: fc.uint8Array({ maxLength: 20 }),
  })
  .map(({ context, ...rest }) => (context.length > 0 ? { ...rest, context } : rest));

const MALFORMED = expect.objectContaining({ code: "RAFT_CONFIG_CHANGE_MALFORMED" });

describe("the encoding of configuration changes", () => {
  test("round-trips", async () => {
    await fc.assert(
      fc.property(configChange, (change) => {
        expect(decodeConfigChange(encodeConfigChange(change))).toEqual(change);
      }),
    );
  });

  test("round-trips for a single change", async () => {
    await fc.assert(
      fc.property(memberChange, (change) => {
        const decoded = decodeConfigChange(encodeSingleConfigChange(change));
        expect(decoded).toEqual({ transition: "auto", changes: [change] });
      }),
    );
  });

  test("decodes or refuses arbitrary bytes, without any other kind of failure", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), fc.boolean(), (data, single) => {
        const type = single ? "single-config-change" : "config-change";
        try {
          decodeConfigChange({ type, data });
        } catch (error) {
          expect(error).toMatchObject({ code: "RAFT_CONFIG_CHANGE_MALFORMED" });
        }
      }),
      { numRuns: 2000 },
    );
  });

  test("encodes leaving a joint configuration as zero bytes, so that no size limit can refuse it", () => {
    expect(encodeConfigChange(LEAVE_JOINT).data).toHaveLength(0);
    expect(decodeConfigChange(encodeConfigChange(LEAVE_JOINT))).toEqual(LEAVE_JOINT);
  });

  test("is stable, because logs outlive releases", () => {
    const change = {
      transition: "explicit",
      changes: parseMemberChanges("v1 l300 r2 u4"),
    } as const;
    expect([...encodeConfigChange(change).data]).toEqual([2, 4, 0, 1, 3, 0xac, 2, 1, 2, 2, 4]);
  });

  test.each([
    [[9, 0]],
    [[0, 1, 7, 1]],
    [[0, 2, 0, 1]],
    [[0, 1, 0, 0x80]],
    [[0, 1, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1]],
    [[0, 0xff, 0xff, 0x7f]],
  ])("rejects the malformed bytes %j", (bytes) => {
    const entry = { type: "config-change", data: new Uint8Array(bytes) } as const;
    expect(() => decodeConfigChange(entry)).toThrow(MALFORMED);
  });

  test("is absent from a normal entry", () => {
    expect(() => decodeConfigChange({ type: "normal", data: new Uint8Array(0) })).toThrow(
      MALFORMED,
    );
  });
});

describe("the text form of configuration changes", () => {
  test("round-trips through formatting and parsing", async () => {
    await fc.assert(
      fc.property(fc.array(memberChange), (changes) => {
        const small = changes.filter(({ node }) => node < 10 ** 15);
        expect(parseMemberChanges(formatMemberChanges(small))).toEqual(small);
      }),
    );
  });

  test.each(["x1", "v", "v1x", "v-1", "1", "v1,l2"])("rejects the malformed text %s", (text) => {
    expect(() => parseMemberChanges(text)).toThrow(MALFORMED);
  });
});

describe("the transition of a change", () => {
  const change = (text: string, transition: ConfigChange["transition"] = "auto"): ConfigChange => ({
    transition,
    changes: parseMemberChanges(text),
  });

  test("a single change is applied directly by default, and several use a joint configuration", () => {
    expect(entersJoint(change("v1"))).toBe(false);
    expect(entersJoint(change("v1", "explicit"))).toBe(true);
    expect(entersJoint(change("v1 v2"))).toBe(true);
    expect(leavesJoint(change(""))).toBe(true);
    expect(leavesJoint(change("", "explicit"))).toBe(false);
  });
});

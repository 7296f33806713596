/** The layouts of the parts of transactions and their votes, for commands and peer calls. */

import { type Layout, list, sizedBytes, struct, varint } from "../../model/layout.js";
import type { Vote } from "../transaction-types.js";
import { REVISION, STEP_RESULTS, TXN_FIELDS } from "./fields.js";

const PART_RANGE = struct({
  from: sizedBytes,
  to: sizedBytes,
  entries: list(struct({ key: sizedBytes, revision: varint }), 2),
});

export const PART_FIELDS = { ...TXN_FIELDS, ranges: list(PART_RANGE, 3) };

export const KEYS = list(sizedBytes, 1);

const BRANCH = struct({ bytes: varint, results: STEP_RESULTS });

export const VOTE: Layout<Vote> = struct({
  failedKeys: KEYS,
  ifTrue: BRANCH,
  ifFalse: BRANCH,
  revision: REVISION,
  nowMs: varint,
});

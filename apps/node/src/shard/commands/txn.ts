/** The command of a conditional transaction. */

import { conditionHolds } from "@titan/kv-common";
import { toStoreKey } from "../../model/kv/keyspace.js";
import { checkTxn } from "../../model/kv/limits.js";
import type { Txn, TxnResult } from "../../model/kv/requests.js";
import { FEATURE_LEVELS } from "../../model/map/feature-level.js";
import { applyChanges, checkResponse, runBranch } from "./branch-run.js";
import { growthBy, type KeyWrite, keysPutBy } from "./definition.js";
import {
  readCompare,
  readKeyspace,
  readList,
  readRevision,
  readStepResult,
  readSteps,
  writeCompare,
  writeStepResult,
  writeSteps,
} from "./fields.js";

const MIN_COMPARE_BYTES = 4;

/** A transaction is refused if the values that it reads have more than `responseBytes` together. */
export const TXN: KeyWrite<
  { readonly type: "txn"; readonly responseBytes: number } & Txn,
  { readonly type: "txn"; readonly nowMs: number } & TxnResult
> = {
  kind: 6,
  freesSpace: false,
  levelOfFields: ({ compares }) =>
    compares.some((compare) => compare.type === "value" && compare.json)
      ? FEATURE_LEVELS.exactResults
      : FEATURE_LEVELS.first,
  startsTimer: () => true,
  check: checkTxn,
  keysPut: ({ then, otherwise }) => keysPutBy([...then, ...otherwise]),
  growth({ then, otherwise }, sizeOf) {
    // Conditions are not evaluated, so the larger branch counts.
    const [one, other] = [growthBy(then, sizeOf), growthBy(otherwise, sizeOf)];
    return { keys: Math.max(one.keys, other.keys), bytes: Math.max(one.bytes, other.bytes) };
  },
  writeBody(writer, body) {
    writer.varint(body.keyspace);
    writer.varint(body.responseBytes);
    writer.varint(body.compares.length);
    for (const compare of body.compares) writeCompare(writer, compare);
    writeSteps(writer, body.then);
    writeSteps(writer, body.otherwise);
  },
  readBody: (reader) => ({
    type: "txn",
    keyspace: readKeyspace(reader),
    responseBytes: reader.varint(),
    compares: readList(reader, MIN_COMPARE_BYTES, readCompare),
    then: readSteps(reader),
    otherwise: readSteps(reader),
  }),
  apply(state, body) {
    const { keyspace, compares, then, otherwise } = body;
    const succeeded = compares.every((compare) =>
      conditionHolds(compare, state.entry(toStoreKey(keyspace, compare.key))),
    );
    const { bytes, results, changes } = runBranch(state, body, succeeded ? then : otherwise);
    checkResponse(bytes, body.responseBytes);
    applyChanges(state, changes);
    return { type: "txn", succeeded, results, revision: state.revision, nowMs: state.nowMs() };
  },
  writeResult(writer, result) {
    writer.flag(result.succeeded);
    writer.varint(result.revision);
    writer.varint(result.nowMs);
    writer.varint(result.results.length);
    for (const step of result.results) writeStepResult(writer, step);
  },
  readResult: (reader) => ({
    type: "txn",
    succeeded: reader.flag(),
    revision: readRevision(reader),
    nowMs: reader.varint(),
    results: readList(reader, 1, readStepResult),
  }),
};

import { useLayoutEffect } from "preact/hooks";
import type { Bytes } from "../model/bytes.js";
import { changeCount, changes, watched } from "./live.js";

/** Makes the live stream report the changes under a prefix while the component is shown. */
export function useWatch(keyspace: string, prefix: Bytes, isOn = true): void {
  useLayoutEffect(() => {
    changes.value = [];
    changeCount.value = 0;
  }, [keyspace, prefix]);
  useLayoutEffect(() => {
    watched.value = isOn ? { keyspace, prefix: btoa(prefix) } : undefined;
  }, [keyspace, prefix, isOn]);
  useLayoutEffect(() => () => void (watched.value = undefined), []);
}

import type { VNode } from "preact";
import { fromText } from "../model/bytes.js";
import { ValueView } from "./value-view.js";

export function JsonView({ label, json }: { label: string; json: string }): VNode {
  return <ValueView label={label} base64={btoa(fromText(json))} />;
}

/** Text to copy. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { type Command, toShell } from "../model/cli.js";
import { session } from "../state/session.js";
import { Icon } from "./icon.js";

interface SnippetProps {
  label: string;
  text: string;
  /** Whether the Copy button takes the focus when its dialog opens. */
  autofocus?: boolean;
}

export function Snippet({ label, text, autofocus }: SnippetProps): VNode {
  const content = useRef<HTMLPreElement>(null);
  const [copied, setCopied] = useState<string>();
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // The clipboard API requires HTTPS or loopback.
      if (content.current) getSelection()?.selectAllChildren(content.current);
      if (!document.execCommand("copy")) return;
    }
    setCopied(text);
  };
  return (
    <div class="snippet">
      <div class="row spread">
        <small>{label}</small>
        <button
          type="button"
          class="quiet"
          autofocus={autofocus}
          onClick={() => void copy()}
          onBlur={() => setCopied(undefined)}
        >
          <Icon name={copied === text ? "check" : "copy"} />
          {copied === text ? "Copied" : "Copy"}
        </button>
      </div>
      <pre ref={content} tabIndex={0} role="group" aria-label={label} translate={false}>
        {text}
      </pre>
    </div>
  );
}

export function CliSnippet({ commands }: { commands: readonly Command[] }): VNode {
  return <Snippet label="CLI equivalent" text={toShell(commands, session.value?.endpoint ?? "")} />;
}

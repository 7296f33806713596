import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { rejection, token } from "../state/http.js";
import { overview } from "../state/live.js";
import { loadSession } from "../state/session.js";
import { required, TextField } from "../ui/fields.js";
import { Failure, Loading } from "../ui/status.js";

export function SignIn(): VNode {
  const secret = useSignal("");
  const failure = useSignal<Error | undefined>(token.peek() === "" ? undefined : rejection.peek());
  const isBusy = useSignal(false);
  useLayoutEffect(() => {
    token.value = "";
    overview.value = undefined;
    document.title = "Sign in · Titan";
    document.querySelector("input")?.focus();
  }, []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy.value) return;
    isBusy.value = true;
    failure.value = undefined;
    try {
      const text = required(secret.value.trim(), "a token");
      if (/[^!-~]/.test(text)) throw new RangeError("A token has no spaces or special characters.");
      token.value = text;
      await loadSession();
      rejection.value = undefined;
    } catch (error) {
      token.value = "";
      failure.value = error as Error;
    } finally {
      isBusy.value = false;
    }
  };
  return (
    <main class="entrance">
      <form class="card" onSubmit={(event) => void submit(event)}>
        <img src="icon.svg" alt="" width={40} height={40} />
        <div>
          <h1>Sign in to Titan</h1>
          <p class="muted">This cluster requires an access token.</p>
        </div>
        <TextField
          label="Token"
          value={secret}
          isSecret
          hint="It is kept in this browser tab only."
        />
        {failure.value && <Failure error={failure.value} />}
        {isBusy.value && <Loading />}
        <button type="submit" class="primary" aria-disabled={isBusy.value}>
          Sign in
        </button>
        <small>
          An administrator can create one with <code>titan token create USER</code>.
        </small>
      </form>
    </main>
  );
}

import { render, type VNode } from "preact";
import { SignIn } from "./pages/sign-in.js";
import { Shell } from "./shell.js";
import { rejection } from "./state/http.js";
import { overview } from "./state/live.js";
import { useQuery } from "./state/query.js";
import { loadSession, session } from "./state/session.js";
import { Loaded } from "./ui/status.js";

function App(): VNode {
  // Keyspaces and grants are part of the cluster map.
  const query = useQuery(loadSession, [], () => overview.value?.status.cluster?.epoch);
  if (rejection.value) return <SignIn />;
  if (session.value) return <Shell session={session.value} />;
  return (
    <main class="entrance">
      <Loaded query={query}>{() => null}</Loaded>
    </main>
  );
}

render(<App />, document.body);

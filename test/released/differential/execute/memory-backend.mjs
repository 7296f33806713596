/**
 * A backend that runs a build's SDK against its in-memory server, in simulated time. Deadlines,
 * renewals and retries can therefore keep their defaults, and programs can inject failures.
 */
import { unwrap } from "../api/recorder.mjs";
import { Simulation } from "./simulation.mjs";

/** IDs draw from a range of this size. Smaller ranges give pauses their jitter. */
const ID_RANGE = 2 ** 32;

export function startMemoryBackend({ recorded, storeTesting }) {
  const simulation = new Simulation(storeTesting);
  const server = recorded.testing.createTestServer({ clock: simulation.serverClock });
  const ids = new storeTesting.SeededRandom(1);
  // Without jitter, a pause does not depend on how many numbers the build has drawn before.
  const nextInt = (bound) => (bound === ID_RANGE ? ids.nextInt(bound) : bound - 1);
  const ports = { clock: simulation.clientClock, random: { nextInt } };
  const library = recorded.grpc;

  return {
    ...simulation.backendParts(),
    library,
    scope: { server, ports },
    connect: (options) =>
      new library.TitanClient(
        { ...options, endpoints: [server.endpoint] },
        { ...server.ports, ...ports },
      ),
    close: () => unwrap(server).close(),
  };
}

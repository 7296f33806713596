/**
 * Chooses the endpoint of each call.
 *
 * One endpoint is preferred and gets all calls while it works, so a dead one costs only the calls
 * that meet it first. Connecting happens in rounds that all waiting calls share. A round dials the
 * endpoints that are not backing off, each when the one before has failed or STAGGER_MS have
 * passed, and the first to answer wins (as in RFC 8305).
 *
 * A *link* manages the connection to one endpoint. It is *fit* if its node is responsive and in contact
 * with the cluster, and *silent* if recent calls to it have had no response.
 */

import { waitFor } from "@titan/platform";
import { nothing } from "../model/call-scope.js";
import type { ClientPorts, Connection, Endpoint } from "../model/ports.js";
import type { WrongCluster } from "./cluster-identity.js";
import { EndpointLink, type FailedLayer, type Health, type LinkOptions } from "./endpoint-link.js";

/** How long a round waits for one endpoint before it also dials the next. */
const STAGGER_MS = 250;
/** How often a round that is waiting for DNS dials the other endpoints again. */
const REDIAL_MS = 1_000;

/** An error message names at most this many endpoints. */
const NAMED_IN_MESSAGES = 5;

/** A connection that is up, and the link it belongs to. */
export interface Route {
  readonly link: EndpointLink;
  readonly connection: Connection;
}

/** No endpoint that was due could be reached. */
export class ConnectFailure extends Error {
  override readonly name: string = "ConnectFailure";
  /** Set if a node of another cluster answered. */
  wrongCluster: WrongCluster | undefined;
  failedLayer: FailedLayer | undefined;
}

export class EndpointPool {
  readonly #ports: ClientPorts;
  readonly #linkOptions: LinkOptions;
  /** The links to the user's endpoints come first, then those to discovered ones. */
  #links: readonly EndpointLink[];
  readonly #given: number;
  #preferred: number;
  #round: Promise<Route> | undefined;
  /** Created on first use, since Cloudflare Workers forbid an `AbortController` outside a request. */
  #closer: AbortController | undefined;

  /** @param endpoints at least one, no two with the same address */
  constructor(endpoints: readonly Endpoint[], ports: ClientPorts, linkOptions: LinkOptions) {
    this.#ports = ports;
    this.#linkOptions = linkOptions;
    this.#given = endpoints.length;
    this.#links = endpoints.map((endpoint) => this.#linkTo(endpoint));
    // Clients with the same list begin at different nodes.
    this.#preferred = ports.random.nextInt(endpoints.length);
  }

  get #closing(): AbortController {
    return (this.#closer ??= new AbortController());
  }

  get isClosed(): boolean {
    return this.#closer?.signal.aborted === true;
  }

  /** The number of endpoints. */
  get size(): number {
    return this.#links.length;
  }

  get hasFitRoute(): boolean {
    return this.hasFitRouteBesides(undefined);
  }

  hasFitRouteBesides(other: EndpointLink | undefined): boolean {
    return this.#links.some(
      (link) => link !== other && link.health === "fit" && link.up() !== undefined,
    );
  }

  /** Says why there is no connection, for the end of an error's message and for its metadata. */
  problem(): { readonly suffix: string; readonly metadata?: FailedLayer | undefined } {
    if (this.#links.some((link) => link.up() !== undefined)) return { suffix: "" };
    const { message, failedLayer } = this.#describe(this.#links);
    return { suffix: `: ${message}`, metadata: failedLayer };
  }

  /** Returns a route that is up. Silent, unfit and `besides` endpoints are the last resort. */
  current(besides: readonly string[] = []): Route | undefined {
    let silent: Route | undefined;
    for (let step = 0; step < this.#links.length; step++) {
      const index = (this.#preferred + step) % this.#links.length;
      const link = this.#links[index];
      const connection = link?.up();
      if (link?.health !== "fit" || connection === undefined) continue;
      if (besides.includes(link.endpoint.address) || link.isSilent()) {
        silent ??= { link, connection };
        continue;
      }
      this.#preferred = index;
      return { link, connection };
    }
    if (silent !== undefined) return silent;
    const unfit = this.fittest();
    return unfit.find(({ link }) => !besides.includes(link.endpoint.address)) ?? unfit[0];
  }

  /** Finds the address of another endpoint that can take a call now. */
  besides(address: string | undefined): string | undefined {
    const isFit = (link: EndpointLink): boolean =>
      (link.endpoint.address !== address || link.isBalanced) &&
      link.up() !== undefined &&
      link.health === "fit" &&
      !link.isSilent();
    return this.#links.find(isFit)?.endpoint.address;
  }

  /** Returns the route to `address` if it is up, and otherwise connects in the background. */
  routeIfUp(address: string): Route | undefined {
    const route = this.routeEvenIfSilent(address);
    return route?.link.isSilent() ? undefined : route;
  }

  /** As {@link routeIfUp}, for a caller that detects slow nodes by itself. */
  routeEvenIfSilent(address: string, health: Health = "fit"): Route | undefined {
    const link = this.find(address);
    const connection = link?.up();
    if (connection === undefined && link?.isAvoided === false) link.connectMeanwhile();
    return link?.health === health ? connection && { link, connection } : undefined;
  }

  /** Returns the routes that are up, the preferred one first. */
  all(): Route[] {
    return this.#inOrder().flatMap((link) => {
      const connection = link.up();
      return connection === undefined ? [] : [{ link, connection }];
    });
  }

  /** As {@link all}, but only the routes of the best health that any has. */
  fittest(): Route[] {
    const routes = this.all();
    for (const health of ["fit", "cut-off"]) {
      const found = routes.filter(({ link }) => link.health === health);
      if (found.length > 0) return found;
    }
    return routes;
  }

  /** Dials the endpoints that are down. Resolves when one is fit, or when none will be. */
  async connectFit(): Promise<void> {
    const down = this.#links.filter((link) => link.up() === undefined && link.mayConnect);
    const attempts = down.map(async (link) => {
      await link.connect();
      if (link.health !== "fit") throw this.#describe([link]);
    });
    await Promise.any(attempts).catch(nothing);
  }

  /**
   * Connects to all endpoints in the background, to avoided ones only if no node is fit.
   * @param refusing a link that does not count as fit, since its node has turned a call away
   */
  connectAll(refusing?: EndpointLink): void {
    const hasFitRoute = this.hasFitRouteBesides(refusing);
    for (const link of this.#links) {
      if (link.up() === undefined && !(hasFitRoute && link.isAvoided)) link.connectMeanwhile();
    }
  }

  /** Whether every endpoint has answered as a node of another cluster. */
  get isElsewhere(): boolean {
    return this.#links.every(({ wrongCluster }) => wrongCluster !== undefined);
  }

  /** Replaces the discovered endpoints by these. The user's own endpoints always stay. */
  learn(endpoints: readonly Endpoint[]): void {
    if (this.isClosed) return;
    const preferred = this.#links[this.#preferred];
    const given = this.#links.slice(0, this.#given);
    const isGiven = new Set(given.map(({ endpoint }) => endpoint.address));
    const learned = endpoints
      .filter(({ address }) => !isGiven.has(address))
      .map((endpoint) => this.find(endpoint.address) ?? this.#linkTo(endpoint, true));
    const links = new Set([...given, ...learned]);
    for (const link of this.#links) if (!links.has(link)) link.close();
    this.#links = [...links];
    this.#preferred = Math.max(0, preferred === undefined ? 0 : this.#links.indexOf(preferred));
  }

  /** Connects to an endpoint. Rejects with {@link ConnectFailure} when the round found none. */
  connect(): Promise<Route> {
    this.#round ??= this.#runRound().finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  /** Connects to the endpoint with this address; `undefined` when it is not one of the pool's. */
  routeTo(address: string): Promise<Route> | undefined {
    const link = this.find(address);
    if (link === undefined) return undefined;
    const connection = link.up();
    if (connection !== undefined) return Promise.resolve({ link, connection });
    return this.#tryOne(link);
  }

  find(address: string): EndpointLink | undefined {
    return this.#links.find((each) => each.endpoint.address === address);
  }

  /** Moves the preference to the next endpoint, without marking this one as failed. */
  turnFrom(link: EndpointLink): void {
    if (this.#links[this.#preferred] !== link) return;
    this.#preferred = (this.#preferred + 1) % this.#links.length;
  }

  close(): void {
    this.#closing.abort();
    for (const link of this.#links) link.close();
  }

  #inOrder(): EndpointLink[] {
    return [...this.#links.slice(this.#preferred), ...this.#links.slice(0, this.#preferred)];
  }

  #linkTo(endpoint: Endpoint, isLearned = false): EndpointLink {
    return new EndpointLink(endpoint, this.#ports, { ...this.#linkOptions, isLearned });
  }

  async #runRound(): Promise<Route> {
    const due = await this.#dueLinks();
    // During the wait, a background attempt may have failed and extended the back-off.
    if (due.length === 0) throw this.#describe(this.#links);
    const route = await this.#race(due);
    // A newer map may have removed the node during the round.
    this.#preferred = Math.max(0, this.#links.indexOf(route.link));
    return route;
  }

  /** Waits until some links may be dialled, and returns them with the preferred one first. */
  async #dueLinks(): Promise<readonly EndpointLink[]> {
    const { clock } = this.#ports;
    const earliest = Math.min(...this.#links.map((link) => link.retryAtMs));
    const waitMs = earliest - clock.monotonicMs();
    if (waitMs > 0) await this.#sleep(waitMs);
    const now = clock.monotonicMs();
    const order = this.#inOrder();
    const due = order.filter((link) => link.retryAtMs <= now);
    // A timer may fire a moment early, and then the link that it was set for counts as due.
    return due.length > 0 ? due : order.filter((link) => link.retryAtMs === earliest);
  }

  #race(links: readonly EndpointLink[]): Promise<Route> {
    return new Promise((resolve, reject) => {
      let begun = 0;
      let running = 0;
      let cancelTimer: (() => void) | undefined;
      const lost = (): void => {
        running -= 1;
        if (begun < links.length) beginNext();
        else if (running === 0) {
          cancelTimer?.();
          reject(this.#describe(links));
        }
      };
      const won = (route: Route): void => {
        cancelTimer?.();
        begun = links.length;
        resolve(route);
      };
      // A lookup can hold a round for long, and another endpoint may come back in that time.
      const redialWhileResolving = (): void => {
        if (this.size === 1 || !links.some((link) => link.isResolving)) return;
        cancelTimer = this.#ports.clock.schedule(REDIAL_MS, () => {
          if (!links.some((link) => link.isResolving)) return;
          redialWhileResolving();
          const others = this.#links.filter((link) => !link.isResolving && link.mayConnect);
          for (const link of others) this.#tryOne(link).then(won, nothing);
        });
      };
      const beginNext = (): void => {
        cancelTimer?.();
        const link = links[begun];
        if (link === undefined) return;
        begun += 1;
        running += 1;
        this.#tryOne(link).then(won, lost);
        if (begun < links.length) cancelTimer = this.#ports.clock.schedule(STAGGER_MS, beginNext);
        else redialWhileResolving();
      };
      beginNext();
    });
  }

  async #tryOne(link: EndpointLink): Promise<Route> {
    try {
      return { link, connection: await link.connect() };
    } catch (cause) {
      throw this.#describe([link], cause);
    }
  }

  #describe(links: readonly EndpointLink[], cause?: unknown): ConnectFailure {
    const named = links
      .slice(0, NAMED_IN_MESSAGES)
      .map((link) => `${link.endpoint.address} (${link.problem})`);
    if (links.length > named.length) named.push(`${links.length - named.length} more`);
    // A discovered address may lead to another cluster from here, which is not the user's error.
    const given = this.#links.slice(0, this.#given).filter((link) => links.includes(link));
    const message = `cannot connect to ${named.join(", ")}`;
    const failure = new ConnectFailure(message, cause === undefined ? undefined : { cause });
    failure.wrongCluster = given.find((link) => link.wrongCluster !== undefined)?.wrongCluster;
    failure.failedLayer = links.find((link) => link.failedLayer !== undefined)?.failedLayer;
    return failure;
  }

  async #sleep(delayMs: number): Promise<void> {
    const { signal } = this.#closing;
    await waitFor(this.#ports.clock, delayMs, signal);
    if (signal.aborted) throw new ConnectFailure("the client is closed");
  }
}

// Makes the lookups and calls of the simulated host's containers and peers, and records each violation of a property.
import dnsPacket from 'dns-packet';
import { responseCode } from '../../../../src/dns/wire/message.ts';
import { type DecodedReply, decodeReply } from '../../../helpers/dns-client.ts';
import type { AgentProcess, World } from './agent-process.ts';
import { serverAddress } from './catalog.ts';
import type { Bridge, Run } from './docker.ts';
import type { Expectations } from './expectations.ts';
import type { Destination } from './machine.ts';

/** Docker's resolver gives up after this time, in ms. */
const resolverTimeoutMs = 4000;
/** A starting agent holds a query for up to 15 s, and then repeats a failed lookup for 5 s, so that its client retries. */
const heldMsMax = 15_000;
const repeatedMsMax = 5500;

const properties = {
  name: 'an answered name works for its caller',
  rule: 'a passing cluster port has its rule',
  service: 'no call reaches another service',
  deadline: "a query is answered before Docker's resolver gives up",
  progress: 'a service is found and can be called unless a fault prevents it',
} as const;

/** A network namespace on a bridge. It has a run unless the engine does not know it. */
export interface Caller {
  readonly address: string;
  readonly bridge: Bridge;
  readonly run?: Run;
}

export interface Lookup {
  readonly caller: Caller;
  /** The service's full name, which is `PROJECT-NAME`. */
  readonly service: string;
  readonly form: 'short' | 'virtual' | 'srv';
}

interface SentLookup extends Lookup {
  readonly name: string;
  readonly sentAtMs: number;
}

export class Properties {
  readonly violations: string[] = [];
  /** How often each property was tested with a positive result, so that a test can tell that it asserts something. */
  readonly counts = { answers: 0, calls: 0, passingPorts: 0 };
  /** The service of each address and port on another host. */
  readonly remoteServices = new Map<string, string>();
  /** The containers that have stopped since the host has booted. Their registrations may lag behind. */
  readonly stopped = new Set<string>();
  /**
   * Before Docker 28, a container that stops between its inspection and the search for its bridge port cannot be told
   * from the next one at its address. These are the services and addresses of such containers.
   */
  readonly unidentified = new Set<string>();
  /** The service that the agent's token may not read. Its name has no target, even if it has just been answered. */
  hiddenService: string | undefined;
  pendingQueries = 0;
  readonly #world: World;
  readonly #expectations: Expectations;
  /** Callers keep virtual addresses and cluster ports without a time limit. */
  readonly #addresses = new Map<string, string>();
  readonly #clusterPorts = new Map<number, string>();
  #passing: readonly { readonly service: string; readonly port: number }[] = [];

  constructor(world: World, expectations: Expectations) {
    this.#world = world;
    this.#expectations = expectations;
    world.catalog.onChange = () => this.#checkCatalog();
    world.machine.onTableWrite = () => this.checkCalls();
  }

  lookUp(agent: AgentProcess, lookup: Lookup): void {
    const { clock } = this.#world;
    const { caller, service, form } = lookup;
    const name = form === 'short' ? service.split('-')[1]! : `${service}.${form === 'srv' ? 'service' : form}.consul`;
    const sent = { ...lookup, name, sentAtMs: clock.monotonicMs() };
    const packet = dnsPacket.encode({ type: 'query', questions: [{ name, type: form === 'srv' ? 'SRV' : 'A' }] });
    let isPending = true;
    const finish = (): void => {
      if (isPending) this.pendingQueries--;
      isPending = false;
    };
    const checkDeadline = (): void => {
      // A bridge with a name of the user's choice looks like a LAN until Docker has listed it, so it gets no response.
      const mayBeUnknown = caller.bridge.hasOwnName && this.#expectations.mayFailLookupOf(sent.sentAtMs);
      if (!isPending || agent.isStopping || mayBeUnknown || this.#hasEnded(caller)) return finish();
      const startedMs = agent.readyAtMs === undefined ? sent.sentAtMs + heldMsMax : agent.readyAtMs;
      const remainingMs = startedMs + repeatedMsMax - clock.monotonicMs();
      if (remainingMs > 0) return void clock.after(Math.min(1000, Math.ceil(remainingMs)), checkDeadline);
      finish();
      this.#violate('deadline', `${caller.address} got no response for ${name}`);
    };
    this.pendingQueries++;
    const isOpen = agent.sendQuery(caller.address, packet, (reply) => {
      if (isPending) this.#checkReply(sent, decodeReply(reply));
      finish();
    });
    if (isOpen) clock.after(resolverTimeoutMs, checkDeadline);
    else finish();
  }

  /** Calls every address and cluster port that a caller may have. */
  checkCalls(): void {
    const { machine } = this.#world;
    for (const [address, service] of this.#addresses) this.#checkCall(service, address, machine.callName(address));
    const reached = new Set<string>();
    for (const [port, service] of this.#clusterPorts) {
      const run = machine.callClusterPort(serverAddress, port);
      if (run === undefined) continue;
      if (run.container.service === service) reached.add(`${service} ${port}`);
      else this.#checkDestination(service, `the cluster port ${port}`, run);
    }
    for (const { service, port } of this.#passing) {
      if (this.#expectations.isDue(service) && !reached.has(`${service} ${port}`))
        this.#violate('rule', `the cluster port ${port} does not lead to ${service}`);
    }
  }

  /** Tests that every running container without a fixed port has a passing cluster port, at the host's address. */
  checkRegistrations(): void {
    for (const { Service, Address } of this.#world.catalog.hostServices()) {
      if (Address !== this.#world.machine.address)
        this.#violate('progress', `${Service} has the former address ${Address}`);
    }
    for (const { container } of this.#world.docker.runs.values()) {
      if (container.fixedPort === undefined && !this.#passing.some(({ service }) => service === container.service))
        this.#violate('progress', `${container.service} has no passing cluster port`);
    }
  }

  #checkCatalog(): void {
    const { catalog, machine } = this.#world;
    const passing = catalog.passingClusterPorts();
    for (const { service, container, port } of passing) {
      if (this.#passing.some((known) => known.port === port)) continue;
      this.#clusterPorts.set(port, service);
      if (machine.hasClusterPort(port)) this.counts.passingPorts++;
      else if (!this.stopped.has(container) && !machine.wasFlushed)
        this.#violate('rule', `${service} has become passing without a rule for its cluster port ${port}`);
    }
    this.#passing = passing;
  }

  #checkReply(lookup: SentLookup, { code, answer }: DecodedReply): void {
    const { logger } = this.#world;
    const { caller, service, form, name, sentAtMs } = lookup;
    const data = answer[0] && 'data' in answer[0] ? answer[0].data : undefined;
    logger.trace('response', { caller: caller.address, name, code, data });
    if (this.#hasEnded(caller)) return;
    const mayExist = form !== 'short' || caller.run !== undefined;
    if (code === responseCode.SERVFAIL) {
      if (!this.#expectations.mayFailLookupOf(sentAtMs) && sentAtMs >= (caller.run?.container.hangsUntilMs ?? 0))
        this.#violate('progress', `${caller.address} got SERVFAIL for ${name}`);
    } else if (data === undefined) {
      // The catalog withholds the services of a returning host, but calls by name do not depend on that.
      if (mayExist && form !== 'srv' && this.#expectations.isDue(service, sentAtMs))
        this.#violate('progress', `${caller.address} was told that ${name} does not exist`);
    } else if (!mayExist) this.#violate('service', `${caller.address} has no project, and got an address for ${name}`);
    else if (form === 'srv') this.#checkPublishedPort(lookup, (data as { port: number }).port);
    else this.#checkAddress(lookup, data as string);
  }

  /** Other servers can list an old port until they declare the host failed. A sole server must never do so. */
  #checkPublishedPort({ service }: SentLookup, port: number): void {
    const { machine, isServer } = this.#world;
    const other = machine.publisherOf(port)?.container.service ?? service;
    if (isServer && other !== service && this.stopped.size === 0)
      this.#violate('service', `the SRV record of ${service} has the port of ${other}`);
  }

  #checkAddress({ caller, service, name, sentAtMs }: SentLookup, address: string): void {
    const { machine, docker } = this.#world;
    const known = this.#addresses.get(address);
    this.#addresses.set(address, service);
    this.counts.answers++;
    if (known !== undefined && known !== service) this.#violate('service', `${name} has the address of ${known}`);
    if (!this.#expectations.hasNoticedFlush) return;
    if (!machine.translates(caller.bridge, address))
      return this.#violate('name', `the table does not translate ${name} for ${caller.bridge.device}`);
    const destinations = machine.callName(address);
    this.#checkCall(service, address, destinations);
    // A name gets its first address because of a registered instance, which must then be its target.
    const run = [...docker.runs.values()].find(({ container }) => container.service === service);
    const isFirstRun = run !== undefined && !this.stopped.has(run.container.id) && machine.bootId === 1;
    const needsTarget = isFirstRun && service !== this.hiddenService && this.#expectations.wasPromptSince(sentAtMs);
    if (known === undefined && needsTarget && destinations.length === 0)
      this.#violate('name', `the first address of ${name} has no target`);
  }

  #checkCall(service: string, address: string, destinations: readonly Destination[]): void {
    for (const each of destinations) this.#checkDestination(service, `the address ${address}`, each);
    if (destinations.some((each) => this.#serviceAt(each) === service)) this.counts.calls++;
    else if (this.#expectations.isDue(service))
      this.#violate('name', `the address ${address} does not lead to ${service}`);
  }

  #checkDestination(service: string, dialed: string, destination: Destination): void {
    const reached = this.#serviceAt(destination) ?? service;
    const isExcused = typeof destination !== 'string' && this.unidentified.has(`${service} ${destination.address}`);
    if (reached !== service && !isExcused) this.#violate('service', `${dialed} of ${service} leads to ${reached}`);
  }

  #serviceAt(destination: Destination): string | undefined {
    return typeof destination === 'string' ? this.remoteServices.get(destination) : destination.container.service;
  }

  #hasEnded({ run, address }: Caller): boolean {
    return run !== undefined && this.#world.docker.runAt(address) !== run;
  }

  #violate(property: keyof typeof properties, details: string): void {
    const text = `${properties[property]}: ${details}`;
    this.#world.logger.trace(`violated: ${text}`);
    this.violations.push(`at ${Math.round(this.#world.clock.monotonicMs())} ms, this does not hold: ${text}`);
  }
}

/**
 * Simulates a VPC as a router in its own network namespace, which has no connection to the machine. The router hosts
 * the mocks of AWS, and filters the traffic between instances by the rules of their security groups.
 */
import { execFile } from 'node:child_process';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { decode, encode } from 'dns-packet';
import type { TestEngine } from '../../../helpers/engine/dockerd.ts';
import { AwsMock, type InstanceRecord } from './aws-mock.ts';
import { bindUdp, buffered, type Closable, serveHttp } from './namespace-sockets.ts';
import { registryMock } from './registry-mock.ts';

const run = promisify(execFile);
const ip = (...args: readonly string[]): Promise<unknown> => run('ip', args);

export const vpcCidr = '10.0.0.0/16';
/** The address of the AWS APIs, the registry and the VPC's resolver. */
export const servicesAddress = '10.0.0.2';
/** The VPC's resolver returns this address for every name. */
export const externalAddress = '192.0.2.80';
const metadataAddress = '169.254.169.254';
/**
 * The ID of the routing table for responses of the metadata service. Its routes set the hop limit (IP TTL) of those
 * responses.
 */
const metadataTable = '169';

export class Vpc {
  readonly aws = new AwsMock();
  readonly #name = `portolan-vpc-${process.pid}`;
  readonly #netns = `/var/run/netns/${this.#name}`;
  readonly #sockets: Closable[] = [];
  #subnets = 0;

  /** @param imageLayout The directory of the image that the registry serves. */
  async start(imageLayout: string): Promise<void> {
    await ip('netns', 'add', this.#name);
    await ip('-n', this.#name, 'link', 'set', 'lo', 'up');
    for (const address of [servicesAddress, metadataAddress]) {
      await ip('-n', this.#name, 'address', 'add', address, 'dev', 'lo');
    }
    await ip('-n', this.#name, 'rule', 'add', 'from', metadataAddress, 'lookup', metadataTable);
    await this.#exec('sysctl', '-qw', 'net.ipv4.ip_forward=1');
    await this.#exec('iptables', '-w', '-P', 'FORWARD', 'DROP');
    // Accept the responses of allowed connections, because AWS security groups are stateful.
    await this.#accept('-m', 'conntrack', '--ctstate', 'ESTABLISHED,RELATED');
    const aws = buffered((request, body) => this.aws.handle(request, body));
    this.#sockets.push(await serveHttp(this.#netns, '0.0.0.0', 80, aws));
    this.#sockets.push(await serveHttp(this.#netns, servicesAddress, 5000, registryMock(imageLayout)));
    const resolver = await bindUdp(this.#netns, servicesAddress, 53);
    this.#sockets.push(resolver);
    resolver.on('message', (message, { address, port }) => {
      const { id = 0, questions = [] } = decode(message);
      const answers = questions.flatMap(({ type, name }) =>
        type === 'A' ? [{ type, name, data: externalAddress }] : [],
      );
      resolver.send(encode({ type: 'response', id, questions, answers }), port, address);
    });
  }

  /**
   * Turns an engine into an EC2 instance of `stack`. The engine's network namespace is disconnected from the machine
   * and connected to a new subnet.
   */
  async attach(engine: TestEngine, stack: InstanceRecord['stack']): Promise<InstanceRecord> {
    const subnet = ++this.#subnets;
    const [host, link, router] = [basename(engine.netns), `subnet${subnet}`, `10.0.${subnet}.1`];
    const instance = { id: `i-${String(subnet).padStart(17, '0')}`, address: `10.0.${subnet}.10`, stack };
    await ip('-n', host, 'link', 'delete', engine.hostInterface);
    await ip('-n', this.#name, 'link', 'add', link, 'up', 'type', 'veth', 'peer', 'name', 'ens5', 'netns', host);
    await ip('-n', this.#name, 'address', 'add', `${router}/24`, 'dev', link);
    await ip('-n', host, 'address', 'add', `${instance.address}/24`, 'dev', 'ens5');
    await ip('-n', host, 'link', 'set', 'ens5', 'up');
    await ip('-n', host, 'route', 'add', 'default', 'via', router);
    const hopLimit = String(stack.launchTemplate.MetadataOptions.HttpPutResponseHopLimit);
    await ip(
      '-n',
      this.#name,
      'route',
      'add',
      instance.address,
      'dev',
      link,
      'table',
      metadataTable,
      'hoplimit',
      hopLimit,
    );
    const others = [...this.aws.instances];
    this.aws.instances.add(instance);
    for (const other of others) {
      await this.#applySecurityGroups(instance, other);
      await this.#applySecurityGroups(other, instance);
    }
    return instance;
  }

  async #applySecurityGroups(source: InstanceRecord, target: InstanceRecord): Promise<void> {
    const isMember = ({ stack }: InstanceRecord, group = ''): boolean =>
      stack.launchTemplate.SecurityGroupIds.includes(group);
    for (const rule of target.stack.ingressRules.filter(({ GroupId }) => isMember(target, GroupId))) {
      const from = isMember(source, rule.SourceSecurityGroupId) ? source.address : rule.CidrIp;
      if (from === undefined) continue;
      const ports = `${rule.FromPort}:${rule.ToPort}`;
      await this.#accept('-s', from, '-d', target.address, '-p', rule.IpProtocol, '--dport', ports);
    }
  }

  #accept(...match: readonly string[]): Promise<unknown> {
    return this.#exec('iptables', '-w', '-A', 'FORWARD', ...match, '-j', 'ACCEPT');
  }

  #exec(...command: readonly string[]): Promise<unknown> {
    return run('nsenter', [`--net=${this.#netns}`, ...command]);
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.close();
    await ip('netns', 'delete', this.#name).catch(() => undefined);
  }
}

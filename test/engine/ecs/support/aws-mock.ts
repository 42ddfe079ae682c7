/**
 * Simulates the instance metadata service, the EC2 API and the commands of the AWS CLI that the user data runs. The
 * caller is identified by its source address, and each call is authorized by the instance role of the caller's stack.
 */
import type { IncomingMessage } from 'node:http';
import { parameterArn, region, type Stack } from '../../../helpers/cloudformation.ts';
import type { MockResponse } from './namespace-sockets.ts';
import { registryPassword } from './registry-mock.ts';

export interface InstanceRecord {
  readonly id: string;
  readonly address: string;
  readonly stack: Stack;
}

const metadataToken = 'simulated-metadata-token';
const notFound: MockResponse = [404, ''];

export const roleCredentials = JSON.stringify({ AccessKeyId: 'ASIATEST', SecretAccessKey: 'key', Token: 'session' });

export class AwsMock {
  /** The running instances. */
  readonly instances = new Set<InstanceRecord>();
  /** The SecureString parameters in Parameter Store, by name. */
  readonly parameters = new Map<string, string>();
  /** The signals that CloudFormation has received, by instance ID. */
  readonly signals = new Map<string, string>();
  /** The instances that were launched outside a stack operation, whose signals CloudFormation rejects. */
  readonly replacements = new Set<string>();
  /** The instances for which ECR is unavailable. */
  readonly withoutRegistry = new Set<string>();
  isEc2Available = true;

  handle(request: IncomingMessage, body: string): MockResponse {
    const caller = [...this.instances].find(({ address }) => address === request.socket.remoteAddress);
    if (caller === undefined) return [403, 'unknown instance'];
    if (request.socket.localAddress === '169.254.169.254') return this.#metadata(caller, request);
    return request.url === '/cli' ? this.#cli(caller, body.trim().split('\n')) : this.#ec2(caller, body);
  }

  #metadata({ id, address }: InstanceRecord, { method, url = '', headers }: IncomingMessage): MockResponse {
    if (method === 'PUT' && url === '/latest/api/token') return [200, metadataToken];
    if (headers['x-aws-ec2-metadata-token'] !== metadataToken) return [401, ''];
    const value = {
      'local-ipv4': address,
      'instance-id': id,
      'placement/region': region,
      'placement/availability-zone': `${region}a`,
      'iam/security-credentials/': 'role',
      'iam/security-credentials/role': roleCredentials,
    }[url.replace('/latest/meta-data/', '')];
    return value === undefined ? notFound : [200, value];
  }

  #ec2({ stack }: InstanceRecord, body: string): MockResponse {
    if (!this.isEc2Available) return [503, ''];
    const form = new URLSearchParams(body);
    if (stack.decide('InstanceRole', `ec2:${form.get('Action')}`, '*') !== 'Allow') return [403, ''];
    const [key = ''] = [...form].find(([, value]) => value.startsWith('tag:')) ?? [];
    const items = this.#tagged(form.get(key)?.slice(4), form.get(key.replace('Name', 'Value.1'))).map(
      ({ id, address }) => `<item><instanceId>${id}</instanceId><privateIpAddress>${address}</privateIpAddress></item>`,
    );
    const reservations = `<reservationSet><item><instancesSet>${items.join('')}</instancesSet></item></reservationSet>`;
    return [200, `<DescribeInstancesResponse>${reservations}</DescribeInstancesResponse>`];
  }

  #cli({ id: caller, stack }: InstanceRecord, args: readonly string[]): MockResponse {
    const option = (name: string): string => (args.includes(name) ? (args[args.indexOf(name) + 1] ?? '') : '');
    const authorized = (action: string, resource: string, call: () => MockResponse): MockResponse =>
      stack.decide('InstanceRole', action, resource) === 'Allow' ? call() : [403, `AccessDenied: ${action}`];
    if (option('--region') !== region) return [400, 'wrong region'];
    switch (args.slice(2, 4).join(' ')) {
      // This call needs no authorization here, because a managed policy of the role grants it.
      case 'ecr get-login-password':
        return this.withoutRegistry.has(caller) ? [503, 'ServiceUnavailable'] : [200, registryPassword];
      case 'ssm get-parameter':
        return authorized('ssm:GetParameter', parameterArn(option('--name')), () => {
          const value = this.parameters.get(option('--name'));
          if (value === undefined) return [400, 'ParameterNotFound'];
          return [200, args.includes('--with-decryption') ? value : 'ciphertext'];
        });
      case 'ec2 describe-instances':
        return authorized('ec2:DescribeInstances', '*', () => {
          const [, key, value] = /^Name=tag:(.+),Values=(.+)$/.exec(option('--filters')) ?? [];
          const found = this.#tagged(key, value);
          return [200, found.map(({ id }) => id).join('\t')];
        });
      case 'cloudformation signal-resource':
        return authorized('cloudformation:SignalResource', stack.arn, () => {
          const policy = stack.resources[option('--logical-resource-id')]?.CreationPolicy;
          if (option('--stack-name') !== stack.name || policy === undefined) return [400, 'ValidationError'];
          if (this.replacements.has(caller)) return [400, 'ValidationError: the stack cannot be signaled'];
          this.signals.set(option('--unique-id'), option('--status'));
          return [200, ''];
        });
      default:
        return notFound;
    }
  }

  #tagged(key: string | undefined, value: string | null | undefined): readonly InstanceRecord[] {
    return [...this.instances].filter(({ stack }) =>
      [
        ...stack.launchTemplate.TagSpecifications[0].Tags,
        { Key: 'aws:cloudformation:stack-name', Value: stack.name },
      ].some(({ Key, Value }) => Key === key && Value === value),
    );
  }
}

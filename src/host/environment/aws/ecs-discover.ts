/**
 * Finds the addresses of the ECS tasks that have a given tag, for cloud auto-join with `service=ecs`. The module lists
 * the tasks of a cluster and then describes them. Only awsvpc tasks have their own address. Other tasks use their
 * instance's address and must be found through EC2 tags.
 */
import { type AwsClient, callAws } from './api.ts';
import type { TagFilter } from './ec2-discover.ts';

export interface TaskFilter extends TagFilter {
  /** The name or ARN of the cluster. If it is undefined, all clusters are searched. */
  readonly cluster: string | undefined;
  readonly family: string | undefined;
}

/** The number of tasks per DescribeTasks request, and of IDs per page of a list. */
const pageSize = 100;
/** The maximum number of pages per list. 10,000 tasks are more than one cluster can have. */
const pagesMax = 100;

type Document = Readonly<Record<string, unknown>>;
const documents = (value: unknown): readonly Document[] =>
  Array.isArray(value) ? value.filter((each): each is Document => typeof each === 'object' && each !== null) : [];
const texts = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.filter((each) => typeof each === 'string' && each !== '') : [];

/**
 * Returns the unique private IPv4 addresses, and the IPv6 addresses of the tasks that have none.
 * @throws Error if {@link callAws} fails, or if tasks match but none has an address.
 */
export async function discoverTasks(client: AwsClient, filter: TaskFilter): Promise<readonly string[]> {
  const clusters =
    filter.cluster === undefined ? await listAll(client, 'ListClusters', 'clusterArns', {}) : [filter.cluster];
  const addresses = new Set<string>();
  let matching = 0;
  for (const cluster of clusters) {
    const arns = await listAll(client, 'ListTasks', 'taskArns', {
      cluster,
      desiredStatus: 'RUNNING',
      ...(filter.family !== undefined && { family: filter.family }),
    });
    for (let first = 0; first < arns.length; first += pageSize) {
      const response = await callEcs(client, 'DescribeTasks', {
        cluster,
        tasks: arns.slice(first, first + pageSize),
        include: ['TAGS'],
      });
      for (const task of documents(response['tasks'])) {
        if (!documents(task['tags']).some(({ key, value }) => key === filter.tagKey && value === filter.tagValue))
          continue;
        matching++;
        for (const address of addressesOf(task)) addresses.add(address);
      }
    }
  }
  if (matching > 0 && addresses.size === 0) {
    throw new Error(
      `${matching} tasks with tag ${filter.tagKey}=${filter.tagValue} run in bridge or host mode and have no address of their own; tag their instances and use service=ec2`,
    );
  }
  return [...addresses];
}

function addressesOf(task: Document): readonly string[] {
  const ipv4 = documents(task['attachments'])
    .flatMap(({ details }) => documents(details))
    .flatMap(({ name, value }) => (name === 'privateIPv4Address' ? texts([value]) : []));
  if (ipv4.length > 0) return ipv4;
  return documents(task['containers'])
    .flatMap(({ networkInterfaces }) => documents(networkInterfaces))
    .flatMap(({ ipv6Address }) => texts([ipv6Address]));
}

async function listAll(
  client: AwsClient,
  action: 'ListClusters' | 'ListTasks',
  key: string,
  parameters: Document,
): Promise<readonly string[]> {
  const found: string[] = [];
  let nextToken: unknown;
  for (let page = 0; page < pagesMax; page++) {
    const response = await callEcs(client, action, {
      ...parameters,
      maxResults: pageSize,
      ...(typeof nextToken === 'string' && { nextToken }),
    });
    found.push(...texts(response[key]));
    nextToken = response['nextToken'];
    if (typeof nextToken !== 'string' || nextToken === '') return found;
  }
  throw new Error(`${action} has more than ${pagesMax} pages; select one cluster with ecs_cluster=…`);
}

async function callEcs(client: AwsClient, action: string, parameters: Document): Promise<Document> {
  const headers = {
    'Content-Type': 'application/x-amz-json-1.1',
    'X-Amz-Target': `AmazonEC2ContainerServiceV20141113.${action}`,
  };
  const body = await callAws(client, headers, JSON.stringify(parameters));
  try {
    const document: unknown = JSON.parse(body);
    if (typeof document === 'object' && document !== null) return document as Document;
  } catch {
    // Invalid JSON causes the same error as a non-object, which is thrown below.
  }
  throw new Error(`${client.endpoint} returned a response to ${action} that is not a JSON object`);
}

/** Formats the start-up banner with the agent's identity and listen addresses. */
export interface BannerFacts {
  readonly version: string;
  readonly nodeId: string;
  readonly nodeName: string;
  readonly datacenter: string;
  readonly isServer: boolean;
  readonly bootstrap: boolean;
  readonly clientAddresses: readonly string[];
  readonly ports: {
    readonly http: number;
    readonly https: number;
    readonly grpc: number;
    readonly dns: number;
    readonly serfLan: number;
    readonly serfWan: number;
  };
  /** Address of this node in the gossip pool, the catalog and DNS. */
  readonly clusterAddress: string;
  /** The address of container services and its source, or undefined if the registrator is disabled. */
  readonly serviceAddress: string | undefined;
  readonly gossipEncrypted: boolean;
  readonly tlsOutgoing: boolean;
  readonly tlsIncoming: boolean;
  readonly autoEncryptTls: boolean;
}

/** The banner's lines, without line feeds. */
export function bannerLines(facts: BannerFacts): readonly string[] {
  const { ports } = facts;
  const rows: readonly (readonly [string, string])[] = [
    ['Version', `'${facts.version}'`],
    ['Node ID', `'${facts.nodeId}'`],
    ['Node name', `'${facts.nodeName}'`],
    ['Datacenter', `'${facts.datacenter}' (Segment: '${facts.isServer ? '<all>' : ''}')`],
    ['Server', `${facts.isServer} (Bootstrap: ${facts.bootstrap})`],
    [
      'Client Addr',
      `[${facts.clientAddresses.join(' ')}] (HTTP: ${ports.http}, HTTPS: ${ports.https}, gRPC: ${ports.grpc}, DNS: ${ports.dns})`,
    ],
    ['Cluster Addr', `${facts.clusterAddress} (LAN: ${ports.serfLan}, WAN: ${ports.serfWan})`],
    ...(facts.serviceAddress === undefined ? [] : [['Service Addr', facts.serviceAddress] as const]),
    [
      'Encrypt',
      `Gossip: ${facts.gossipEncrypted}, TLS-Outgoing: ${facts.tlsOutgoing}, TLS-Incoming: ${facts.tlsIncoming}, Auto-Encrypt-TLS: ${facts.autoEncryptTls}`,
    ],
  ];
  const width = Math.max(...rows.map(([key]) => key.length)) + 6;
  return [
    '==> Starting Portolan agent...',
    ...rows.map(([key, value]) => `${key.padStart(width)}: ${value}`),
    '',
    '==> Log data will now stream in as it occurs:',
    '',
  ];
}

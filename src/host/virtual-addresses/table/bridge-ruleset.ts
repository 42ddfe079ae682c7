/** The agent's second table, which identifies containers by their bridge port. It passes its results on in the priority. */
import { bridgeTable, wrongPortPriority } from './ruleset.ts';

export interface BridgeContent {
  /** The bridge port from which each container address may reply. */
  readonly guarded: ReadonlyMap<string, string>;
  /** The interfaces of the containers that have several networks, each with the number of its list of networks. */
  readonly callers: readonly {
    readonly bridgePort: string;
    readonly hardwareAddress: string;
    readonly group: number;
  }[];
}

/** Returns undefined if there is no need for the table. */
export function bridgeRulesetText({ guarded, callers }: BridgeContent, range: string): string | undefined {
  const parts = [guarded.size > 0 ? guardText(guarded) : '', callers.length > 0 ? callersText(callers, range) : ''];
  return parts.join('') === '' ? undefined : `table ${bridgeTable} {\n${parts.join('')}}\n`;
}

/** Docker before version 28 derives the hardware address from the IP address, so "verify_container" needs the port too. */
function guardText(ports: BridgeContent['guarded']): string {
  const pairs = [...ports].map(([address, port]) => `${address} . "${port}"`);
  return `  set guarded { typeof ip saddr; elements = { ${[...ports.keys()].join(', ')} } }
  set ports { typeof ip saddr . iifname; elements = { ${pairs.join(', ')} } }

  # Only the other table knows whether it has translated the connection, so this one merely marks the reply.
  chain mark_wrong_port {
    type filter hook prerouting priority -300
    ip saddr @guarded tcp flags & (syn | ack) == syn | ack ip saddr . iifname != @ports meta priority set ${wrongPortPriority}
  }
`;
}

function callersText(callers: BridgeContent['callers'], range: string): string {
  const elements = callers.map(
    ({ bridgePort, hardwareAddress, group }) => `"${bridgePort}" . ${hardwareAddress} : ${group}`,
  );
  return `  map callers { typeof iifname . ether saddr : meta priority; elements = { ${elements.join(', ')} } }

  # A container cannot choose its number, because a veth pair resets the priority.
  chain identify_caller {
    type filter hook prerouting priority -300
    ip daddr ${range} tcp flags & (syn | ack) == syn meta priority set iifname . ether saddr map @callers
  }
`;
}

/**
 * The way to web servers outside, which some networks allow through a proxy alone. It is named by `HTTPS_PROXY` and
 * `NO_PROXY`, as for other programs. This machine and link-local addresses are never asked through one: metadata
 * services give keys to whoever seems to ask from here.
 */
import type { Agent } from 'node:http';
import { BlockList, isIP, isIPv6 } from 'node:net';
import { getProxyForUrl } from 'proxy-from-env';

const near = new BlockList();
near.addSubnet('127.0.0.0', 8);
near.addSubnet('169.254.0.0', 16);
near.addAddress('::1', 'ipv6');
near.addSubnet('fe80::', 10, 'ipv6');
/** EC2's metadata over IPv6. */
near.addSubnet('fd00:ec2::', 32, 'ipv6');

/** False: a connection of its own, straight there. Plain HTTP is asked of neighbours, and always straight. */
export async function wayTo(url: string): Promise<Agent | false> {
  const { protocol, hostname } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, '');
  const isNear = isIP(host) === 0 ? host === 'localhost' : near.check(host, isIPv6(host) ? 'ipv6' : 'ipv4');
  const proxy = protocol === 'https:' && !isNear ? getProxyForUrl(url) : '';
  if (proxy === '') return false;
  const { HttpsProxyAgent } = await import('https-proxy-agent');
  return new HttpsProxyAgent(proxy);
}

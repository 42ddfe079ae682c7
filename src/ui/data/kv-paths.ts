/** Where a key has its page, and where the agent has it. */
import { datacenter } from '../router.ts';
import { settings } from '../settings.ts';

/** A key as it stands in the address of its page: slashes stay, and two of them stay two. */
const encoded = (key: string): string => key.split('/').map(encodeURIComponent).join('/');
export const kvPath = (key: string): string => `${settings.contentPath}${datacenter.value}/kv/${encoded(key)}`;
export const kvApi = (key: string, query = ''): string =>
  `/v1/kv/${encoded(key)}?dc=${encodeURIComponent(datacenter.value)}${query}`;

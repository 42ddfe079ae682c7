/**
 * The settings that the agent embeds in the HTML page. They are the same for all users, so they must contain no
 * secrets.
 */
export interface PageSettings {
  /** The base path of all pages, with a leading and a trailing slash. */
  readonly contentPath: string;
  readonly datacenter: string;
  /** The DNS domain without a trailing dot, such as `consul`. */
  readonly domain: string;
  /** The DNS port, or 0 if DNS is disabled. */
  readonly dnsPort: number;
  /** The address on which DNS listens, or "" for all addresses. */
  readonly dnsHost: string;
  readonly isInContainer: boolean;
  readonly version: string;
}

const content = document.querySelector<HTMLMetaElement>('meta[name=portolan]')?.content ?? '{}';

export const settings: PageSettings = {
  contentPath: '/ui/',
  datacenter: 'dc1',
  domain: 'consul',
  dnsPort: 8600,
  dnsHost: '',
  isInContainer: false,
  version: '',
  ...(JSON.parse(content) as Partial<PageSettings>),
};

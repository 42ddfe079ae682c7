/** The build's version. The bundler defines these constants (deploy/build/build.mjs); running from source does not. */
declare const PORTOLAN_VERSION: string | undefined;
declare const PORTOLAN_REVISION: string | undefined;

export const portolanVersion: string = typeof PORTOLAN_VERSION === 'string' ? PORTOLAN_VERSION : '0.0.0-source';
export const portolanRevision: string = typeof PORTOLAN_REVISION === 'string' ? PORTOLAN_REVISION : '';
/** The gossip tag in which an agent publishes `portolanVersion`. */
export const portolanVersionTag = 'portolan_version';
/** The Consul version whose protocols and API this agent implements. Clients parse it. */
export const compatibleVersion = '1.8.7';

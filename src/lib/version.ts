/** What this build is; the bundler fills the two constants in (deploy/build/build.mjs), sources run by Node have none. */
declare const PORTOLAN_VERSION: string | undefined;
declare const PORTOLAN_REVISION: string | undefined;

export const portolanVersion: string = typeof PORTOLAN_VERSION === 'string' ? PORTOLAN_VERSION : '0.0.0-source';
export const portolanRevision: string = typeof PORTOLAN_REVISION === 'string' ? PORTOLAN_REVISION : '';
/** The Consul version whose protocols and API this agent speaks; clients parse it. */
export const compatibleVersion = '1.8.7';

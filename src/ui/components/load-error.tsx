/**
 * Components that are shown in place of missing data: a permission error that names the required ACL rule, a lost
 * connection to the agent, and a loading message.
 */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { token } from '../data/api.ts';
import type { Live } from '../data/live-query.ts';
import { settings } from '../settings.ts';
import { clock } from './live-time.ts';

/** The delay before the loading message appears, in ms. */
const loadingDelayMs = 400;

/** The agent's error message when ACLs are disabled. */
const aclDisabledMessage = 'ACL support disabled';

function WithoutAcls(): JSX.Element {
  return (
    <div class="note">
      <p>
        <b>ACLs are disabled.</b> Every client that can reach this agent has full access. To enable ACLs, add this to
        the configuration of every agent and restart it:
      </p>
      <pre>{'acl {\n  enabled = true\n  default_policy = "deny"\n}'}</pre>
      <p>
        Then run <code>portolan acl bootstrap</code> once to create the first token.
      </p>
    </div>
  );
}

/** @param rule The ACL rule that would allow the action. */
export function Denied({ what, rule }: { readonly what: string; readonly rule: string }): JSX.Element {
  return (
    <div class="note">
      <p>
        <b>{token.value === '' ? `Log in to ${what}.` : `Your token does not have permission to ${what}.`}</b> Required
        ACL policy:
      </p>
      <pre>{rule}</pre>
      <p>
        <a href={`${settings.contentPath}setting`}>{token.value === '' ? 'Log in' : 'Log in with a different token'}</a>
      </p>
    </div>
  );
}

/**
 * Renders `children` with the data, or the reason why there is none. Stale data stays visible, dimmed and with a
 * timestamp.
 */
export function Loaded<T>(props: {
  readonly live: Live<T>;
  readonly what: string;
  readonly rule: string;
  readonly children: (data: T) => ComponentChildren;
}): JSX.Element {
  const { live, what, rule, children } = props;
  const { data, error, lostSince } = live;
  if (error !== undefined) {
    return (
      <div class="pad above">
        {error.isDenied ? (
          <Denied what={what} rule={rule} />
        ) : error.message === aclDisabledMessage ? (
          <WithoutAcls />
        ) : (
          <p class="note">{error.message}</p>
        )}
      </div>
    );
  }
  if (data === undefined) return lostSince === undefined ? <Loading /> : <ConnectionLost since={lostSince} />;
  return (
    <>
      {lostSince !== undefined && <ConnectionLost since={lostSince} />}
      <div class={lostSince === undefined ? 'whole' : 'whole old'}>{children(data)}</div>
    </>
  );
}

function ConnectionLost({ since }: { readonly since: number }): JSX.Element {
  return (
    <p class="lost" role="alert">
      <b>Connection to the agent lost at {clock(since)}.</b> The data may be out of date. Reconnecting…
    </p>
  );
}

function Loading(): JSX.Element {
  const [isLong, setLong] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLong(true), loadingDelayMs);
    return () => clearTimeout(timer);
  }, []);
  return <p class="pad above muted">{isLong ? 'Loading…' : ''}</p>;
}

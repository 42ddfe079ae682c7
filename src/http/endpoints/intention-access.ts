/** The permission check for intention requests that have nothing to change, and so make no call that would check it. */
import { CallError, type WriteRequest } from '../../model/index.ts';
import { permissionDenied } from '../agent-acl.ts';
import type { EndpointContext } from '../endpoint-context.ts';

/** The servers decide, because the rights of a token differ between datacenters. @throws HttpError, CallError */
export async function requireIntentionWrite(
  api: EndpointContext,
  target: WriteRequest,
  destination: string,
): Promise<void> {
  const Requests = [{ Resource: 'intention', Segment: destination, Access: 'write' }];
  try {
    const [result] = await api.caller.call('ACL.Authorize', { ...target, Requests });
    if (result?.Allow !== true) throw permissionDenied();
  } catch (error) {
    if (!(error instanceof CallError && error.message.includes('ACL support disabled'))) throw error;
  }
}

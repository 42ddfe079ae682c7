/** Chooses the version of the Engine API that the client uses. */
import { EngineError, type EngineVersion } from '../../base/interfaces/index.ts';

/** The newest API version that was tested. */
const apiVersionMax = '1.50';

interface VersionRequests {
  /** Requests `/version`, with the given API version in the path if there is one. */
  version(apiVersion?: string): Promise<EngineVersion>;
  /** Requests `/_ping` and returns its `Api-Version` header. */
  ping(): Promise<string | undefined>;
}

/**
 * Returns the newest tested API version or, if the engine does not support it, the nearest version that the engine
 * supports.
 */
export async function negotiateApiVersion(requests: VersionRequests): Promise<string> {
  const { ApiVersion = apiVersionMax, MinAPIVersion } = await supportedRange(requests);
  if (isLower(ApiVersion, apiVersionMax)) return ApiVersion;
  return MinAPIVersion !== undefined && isLower(apiVersionMax, MinAPIVersion) ? MinAPIVersion : apiVersionMax;
}

/**
 * Requests the range of API versions that the engine supports. Some socket proxies reject the unversioned `/version`
 * path, which the Docker CLI never uses. In that case the version from `/_ping` is used to build a versioned path.
 */
async function supportedRange(requests: VersionRequests): Promise<EngineVersion> {
  try {
    return await requests.version();
  } catch (error) {
    if (!isRejection(error)) throw error;
  }
  const newest = (await unlessRejected(requests.ping())) ?? apiVersionMax;
  return (await unlessRejected(requests.version(newest))) ?? { ApiVersion: newest };
}

async function unlessRejected<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response;
  } catch (error) {
    if (isRejection(error)) return undefined;
    throw error;
  }
}

function isRejection(error: unknown): boolean {
  return error instanceof EngineError && !error.isOutage;
}

/** Compares numerically, so `1.9` is lower than `1.41`. */
function isLower(a: string, b: string): boolean {
  const minor = (version: string): number => Number(version.split('.')[1] ?? 0);
  return minor(a) < minor(b);
}

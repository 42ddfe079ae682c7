/** Tells the mounts that hold a container's data from those that only give it access to its host. */

/** Sockets, devices, kernel interfaces and the time zone. Compose files often mount them without `:ro`. */
const hostInterface = /^\/(?:dev|proc|sys|run|var\/run)(?:\/|$)|^\/etc\/(?:localtime|timezone)$|\.sock$/;

/** A mount as `docker inspect` describes it. */
export interface EngineMount {
  readonly Type?: string;
  readonly Source?: string;
  readonly RW?: boolean;
}

export function isDataMount({ Type, Source = '', RW }: EngineMount): boolean {
  return RW === true && (Type === 'volume' || (Type === 'bind' && !hostInterface.test(Source)));
}

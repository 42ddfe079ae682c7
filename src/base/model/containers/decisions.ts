/**
 * The records that explain why a value was chosen or a port was skipped, and how to change that. Suggested settings are
 * structured data, so the UI and CLI can format them without duplicating the registrator's rules.
 */

/** A suggested setting that changes a decision. */
export interface Setting {
  /**
   * - `label`: Set a container label, or an environment variable with the same name.
   * - `port`: Publish a port of the container.
   * - `network`: Attach the container to an additional network.
   * - `flag`: Set a registrator option, which affects all containers.
   */
  readonly what: 'label' | 'port' | 'network' | 'flag';
  /** The label (`SERVICE_NAME`), container port (`80/tcp`), network name or `portolan registrator` flag (`-ip`). */
  readonly name: string;
  /**
   * The current value or an example. For `port`, it is the host port, or "" to let Docker choose one. For `network`, it
   * is the comma-separated list of the service's networks in its Compose file, and `name` is then new to that file.
   */
  readonly value?: string;
  /** For `flag`, the equivalent key in the agent's configuration, such as `registrator.ip`. */
  readonly key?: string;
  /** The name of the container that needs the setting, if it is a different container. */
  readonly container?: string;
  /** The effect of the setting, given if there are several options: "registers the address …". */
  readonly effect?: string;
}

/** A decision and why it was taken. */
export interface Decision {
  /** What was decided: `name`, `id`, `address`, `port`, `tags` or `check …`. */
  readonly what: string;
  /** "" if there is no value, as for a service without tags. */
  readonly value: string;
  readonly because: string;
  /** The settings that change the value, most common first. Empty if no setting does. */
  readonly set: readonly Setting[];
}

/** A port that is not registered, as the API and other agents get it. The rules of the mapping use `Skip`. */
export interface Skipped {
  /** `80/tcp`, or "" for the whole container. */
  readonly port: string;
  readonly reason: string;
  /** A sentence that explains how to get the port registered. */
  readonly hint: string;
  /** The hint as structured settings, most common first. Empty if there is nothing to set. */
  readonly set: readonly Setting[];
  /** The name of `isIntentional` in JSON: the user has chosen this or there is nothing to register. */
  readonly meant: boolean;
}

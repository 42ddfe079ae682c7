/** The interface between DNS and short names, with which a Compose project calls its services on other hosts. */

/** Names are in lower case and have no final dot. They may contain dots. */
export interface ShortNames {
  /** Returns whether any project may have this short name. It is called for every outside name, and reads only memory. */
  isKnown(name: string): boolean;
  /**
   * Returns the virtual IPv4 address of a project's service. The promise rejects if the name exists but cannot be given
   * an address.
   * @returns undefined if the project has no such name, so that the query is forwarded.
   */
  addressOf(project: string, name: string): Promise<string | undefined> | undefined;
}

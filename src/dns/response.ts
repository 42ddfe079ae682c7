/** An answer before it is bytes: its code and its sections. */
import type { ResourceRecord } from './wire/message.ts';

/** The sections of an answer in the making. */
export interface MutableSections {
  answer: ResourceRecord[];
  authority: ResourceRecord[];
  additional: ResourceRecord[];
  /** Made with what others say of a host name, or with another datacenter's state. */
  asksOthers?: boolean;
}

export interface Answer extends MutableSections {
  code: number;
  truncated: boolean;
  /** Another client may get another answer: the scope of its EDNS subnet says so. */
  readonly dependsOnClient?: boolean;
  /** Made of this datacenter's replicated state alone, so it may be given again as long as that stays. */
  isOfState?: boolean;
}

export function emptyAnswer(code: number): Answer {
  return { code, truncated: false, answer: [], authority: [], additional: [] };
}

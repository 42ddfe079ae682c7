/**
 * A token's entry in a list response. It reads each field from the stored token on demand, because copies of 100,000
 * tokens would grow the heap by a quarter and cause long garbage collection pauses.
 */
import type { ACLTemplatedPolicy, ACLToken, ACLTokenListStub } from '../../../base/model/index.ts';
import { isLegacyToken, type StateStore } from '../../state/index.ts';

export class TokenListEntry implements ACLTokenListStub {
  /** Present only if the token has templated policies. */
  declare readonly TemplatedPolicies?: readonly ACLTemplatedPolicy[];
  readonly #token: ACLToken;
  readonly #acl: StateStore['acl'];

  constructor(token: ACLToken, acl: StateStore['acl']) {
    this.#token = token;
    this.#acl = acl;
    if (token.TemplatedPolicies !== undefined) this.TemplatedPolicies = token.TemplatedPolicies;
  }

  get AccessorID(): string {
    return this.#token.AccessorID;
  }
  get Description(): string {
    return this.#token.Description;
  }
  get Policies(): ACLTokenListStub['Policies'] {
    return this.#acl.policyLinks(this.#token);
  }
  get Roles(): ACLTokenListStub['Roles'] {
    return this.#acl.roleLinks(this.#token);
  }
  get ServiceIdentities(): ACLTokenListStub['ServiceIdentities'] {
    return this.#token.ServiceIdentities;
  }
  get NodeIdentities(): ACLTokenListStub['NodeIdentities'] {
    return this.#token.NodeIdentities;
  }
  get Local(): boolean {
    return this.#token.Local;
  }
  get AuthMethod(): string {
    return this.#token.AuthMethod;
  }
  get ExpirationTime(): string | null {
    return this.#token.ExpirationTime;
  }
  get CreateTime(): string {
    return this.#token.CreateTime;
  }
  get Hash(): ACLTokenListStub['Hash'] {
    return this.#token.Hash;
  }
  get CreateIndex(): number {
    return this.#token.CreateIndex;
  }
  get ModifyIndex(): number {
    return this.#token.ModifyIndex;
  }
  get Legacy(): boolean {
    return isLegacyToken(this.#token);
  }
}

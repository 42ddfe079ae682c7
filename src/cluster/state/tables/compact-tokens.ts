/**
 * Reduces the number of heap objects per stored token. There may be 100,000 tokens, and garbage collection pauses grow
 * with the object count. Each token is therefore a single object, and tokens with equal links share one array.
 */
import type { ACLLink, ACLToken } from '../../../base/model/index.ts';

type Links = readonly ACLLink[] | null;

/**
 * The maximum number of cached link lists. It is enough for one list per policy and per role in a large cluster. The
 * cache is cleared when it is full.
 */
const listsMax = 20_000;

export class CompactTokens {
  /** The policy and role link lists that tokens can share, keyed by the ID in the list's last link. */
  readonly #lists = new Map<string, readonly ACLLink[]>();

  /** Returns a frozen, compact copy of the token. */
  of(token: ACLToken): ACLToken {
    // The fields are listed explicitly instead of spread. For an object created by spreading, V8 stores only four
    // fields inline and allocates a second heap object for the rest.
    const compact: ACLToken = {
      AccessorID: token.AccessorID,
      SecretID: token.SecretID,
      Description: token.Description,
      Policies: this.#shared(token.Policies),
      Roles: this.#shared(token.Roles),
      ServiceIdentities: token.ServiceIdentities,
      NodeIdentities: token.NodeIdentities,
      Type: token.Type,
      Rules: token.Rules,
      Local: token.Local,
      AuthMethod: token.AuthMethod,
      ExpirationTime: token.ExpirationTime,
      ExpirationTTL: token.ExpirationTTL,
      CreateTime: token.CreateTime,
      Hash: token.Hash,
      CreateIndex: token.CreateIndex,
      ModifyIndex: token.ModifyIndex,
    };
    const { TemplatedPolicies } = token;
    return Object.freeze(TemplatedPolicies === undefined ? compact : { ...compact, TemplatedPolicies });
  }

  #shared(links: Links): Links {
    const last = links?.at(-1);
    if (links === null || last === undefined) return links;
    const known = this.#lists.get(last.ID);
    if (known !== undefined && sameLinks(known, links)) return known;
    if (this.#lists.size >= listsMax) this.#lists.clear();
    this.#lists.set(last.ID, links);
    return links;
  }
}

function sameLinks(a: readonly ACLLink[], b: readonly ACLLink[]): boolean {
  return a.length === b.length && a.every(({ ID, Name }, at) => ID === b[at]!.ID && Name === b[at]!.Name);
}

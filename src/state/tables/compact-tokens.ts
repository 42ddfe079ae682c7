/**
 * Tokens as they are kept. There may be 100,000, and each collection of garbage holds the event loop for a time that grows
 * with the number of objects: so a token is one object, and those that link to the same share their links.
 */
import type { ACLLink, ACLToken } from '../../model/index.ts';

type Links = readonly ACLLink[] | null;

/** Lists of links that are remembered: one for each policy and role of a large installation. At more, all are forgotten. */
const listsMax = 20_000;

export class CompactTokens {
  /** By the ID of their last link. */
  readonly #lists = new Map<string, readonly ACLLink[]>();

  /** An equal token, frozen. */
  of(token: ACLToken): ACLToken {
    // Field by field: of a copy made by spreading, V8 keeps all but four fields in a second object.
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

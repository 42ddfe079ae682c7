/** The `ACL.TokenList` request fields that select all tokens. */
export const allTokens = {
  IncludeLocal: true,
  IncludeGlobal: true,
  Policy: '',
  Role: '',
  AuthMethod: '',
} as const;

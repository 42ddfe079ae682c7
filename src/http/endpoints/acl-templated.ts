/** Lists templated policies and previews their rules, as newer Consul versions do. */
import { CallError } from '../../model/index.ts';
import { policyFromTemplate, policyTemplates } from '../../server/index.ts';
import { authorize, denied } from '../agent-acl.ts';
import type { Api } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import { policyView } from '../json/acl-view.ts';
import { decodeBody, string, struct } from '../json/decode.ts';
import type { ApiRequest } from '../request.ts';
import { type Answer, badRequest, json } from '../response.ts';

/** JSON schema of the variables. */
const nameSchema = JSON.stringify({
  type: 'object',
  properties: { name: { type: 'string', minLength: 1 } },
  required: ['name'],
});

const shown = policyTemplates.map(({ name, description, needsName, text }) => ({
  TemplateName: name,
  Schema: needsName ? nameSchema : '',
  Template: text,
  Description: description,
}));

const variables = struct<{ readonly Name: string }>({ Name: ['Name', string] });

export function templatedPolicyEndpoints(api: Api): readonly Endpoint[] {
  /** Templates contain no secrets, but reading rules requires `acl:read`. */
  const forReaders = async (request: ApiRequest, answer: () => Answer | Promise<Answer>): Promise<Answer> => {
    const authorizer = await authorize(api, request);
    if (authorizer !== null && !authorizer.maySingle('acl:read')) throw denied('acl:read');
    return await answer();
  };
  return [
    {
      pattern: '/v1/acl/templated-policies',
      methods: {
        GET: (request) =>
          forReaders(request, () => json(request, new Map(shown.map((template) => [template.TemplateName, template])))),
      },
    },
    {
      pattern: '/v1/acl/templated-policy/name/',
      methods: {
        GET: (request) =>
          forReaders(request, () => {
            const found = shown.find(({ TemplateName }) => TemplateName === request.name);
            if (found === undefined) throw badRequest(`Invalid templated policy Name: ${request.name}`);
            return json(request, found);
          }),
      },
    },
    {
      pattern: '/v1/acl/templated-policy/preview/',
      methods: { POST: (request) => forReaders(request, () => preview(request)) },
    },
  ];
}

async function preview(request: ApiRequest): Promise<Answer> {
  const body = await request.body();
  const { Name = '' } = body.length === 0 ? {} : decodeBody<{ readonly Name: string }>(body, variables);
  try {
    return json(request, policyView(policyFromTemplate(request.name, Name)));
  } catch (error) {
    if (error instanceof CallError) throw badRequest(error.message);
    throw error;
  }
}

// Tests every template function and the errors that are detected at startup.
import { describe, expect, test } from 'vitest';
import { validateRegistratorOptions } from '../../../../../src/host/registrator/index.ts';
import { parseTemplate, TemplateError } from '../../../../../src/host/registrator/labels/go-template.ts';
import { templateDocumentOf, sampleDocument } from '../../../../../src/host/registrator/labels/template-context.ts';
import { inspectOf, optionsOf } from '../../../../helpers/components/registrator.ts';

const options = optionsOf({ envAllow: ['A'] });
const sample = sampleDocument(options);
const document = templateDocumentOf(
  inspectOf({
    name: 'web',
    image: 'reg:5000/team/app:v2',
    env: ['A=1', 'B=2'],
    labels: { team: 'core', 'a.b': 'dots' },
  }),
  options,
  { network: 'bridge', engineName: 'host' },
);
const render = (text: string): string => parseTemplate(text, sample).render(document);

describe('templates', () => {
  test.each([
    ['{{strSlice "abcdef" 2}}', 'cdef'],
    ['{{strSlice "abcdef" 1 3}}', 'bc'],
    ['{{sIndex 1 (split "," "a,b,c")}}', 'b'],
    ['{{sIndex -1 (split "," "a,b,c")}}', 'c'],
    ['{{sIndex 9 (split "," "a,b,c")}}', 'c'],
    ['{{mIndex "team" .Config.Labels}}{{mIndex "none" .Config.Labels}}', 'core'],
    ['{{toUpper "aB"}}{{toLower "aB"}}', 'ABab'],
    ['{{replace -1 "a" "b" "aaa"}} {{replace 2 "a" "b" "aaa"}}', 'bbb bba'],
    ['{{join "-" (split "." "a.b.c")}}', 'a-b-c'],
    ['{{splitIndex 0 ":" .Config.Image}} {{splitIndex 9 ":" "a:b"}}', 'reg b'],
    ['{{matchFirstElement "^B" .Config.Env}}', 'B=2'],
    ['{{matchAllElements "=" .Config.Env | join ";"}}', 'A=1;B=2'],
    ['{{jsonParse `{"a":{"b":[1,2]}}` "a::b::1"}}', '2'],
    ['{{.Name}} {{.ID | printf "%s" | len}} {{.Portolan.ContainerName}}', '/web 64 web'],
    ['{{.Portolan.ImageName}} {{.Portolan.ImageTag}}', 'reg:5000/team/app v2'],
    ['{{if eq .Portolan.Network "bridge" "host"}}yes{{else}}no{{end}}', 'yes'],
    ['{{if .Config.Labels.missing}}yes{{else if true}}other{{end}}', 'other'],
    ['{{range $i, $e := .Config.Env}}{{$i}}{{$e}};{{end}}', '0A=1;1B=2;'],
    ['{{range .Portolan.Host}}x{{else}}empty{{end}}', 'empty'],
    ['{{with .Config}}{{.Hostname}}{{$.Portolan.ShortID | len}}{{end}}', 'box12'],
    ['{{with $x := "v"}}{{$x}}{{end}}', 'v'],
    ['{{$x := "a"}}{{if true}}{{$x = "b"}}{{end}}{{$x}}', 'b'],
    ['a {{- " b " -}} c{{/* nothing */}}', 'a b c'],
    ['{{index .Config.Labels "a.b"}} {{index .Config.Env 1}}', 'dots B=2'],
    ['{{and true "x"}} {{or "" "y"}} {{not false}} {{lt 1 2}} {{print "a" 1}}', 'x y true true a1'],
    ['{{range $n, $net := .NetworkSettings.Networks}}{{$n}}={{$net.IPAddress}}{{end}}', 'bridge=172.17.0.2'],
    ['{{slice .Name 1}} {{slice "abcdef" 1 3}} {{slice .Config.Env 1}} {{urlquery "a b&c"}}', 'web bc [B=2] a+b%26c'],
  ])('the template %s is rendered as expected', (text, expected) => {
    expect(render(text)).toBe(expected);
  });

  test.each([
    ['{{.Config.User}} {{.State.Health.Status}} {{.HostConfig.RestartPolicy.Name}}', 'www healthy always'],
    ['{{(index (index .NetworkSettings.Ports "80/tcp") 0).HostPort}}', '8080'],
    ['{{.Created.Unix}} {{.Created.Year}} {{.State.FinishedAt.IsZero}}', '1700000000 2023 true'],
    ['{{.Created.UTC.Format "Mon 2 Jan 2006-01-02T15:04:05Z07:00"}}', 'Tue 14 Nov 2023-11-14T22:13:20Z'],
    ['{{join " " .Config.Cmd}}', 'serve --requirepass <hidden> <hidden> --port 80 <hidden>'],
  ])('the template %s reads the inspect response as in gliderlabs/registrator', (text, expected) => {
    const inspect = {
      Id: 'a',
      Created: '2023-11-14T22:13:20.123456789Z',
      Config: { User: 'www', Cmd: ['serve', '--requirepass', 'a', '--token=b', '--port', '80', 'redis://u:c@db'] },
      State: { Health: { Status: 'healthy' } },
      HostConfig: { RestartPolicy: { Name: 'always' } },
      NetworkSettings: { Ports: { '80/tcp': [{ HostIp: '0.0.0.0', HostPort: '8080' }] } },
    };
    const context = templateDocumentOf(inspect, options, { network: '', engineName: '' });
    expect(parseTemplate(text, sample).render(context)).toBe(expected);
  });

  test.each([
    ['{{httpGet "http://x"}}', 'httpGet is not supported'],
    ['{{nope 1}}', 'function "nope" not defined'],
    ['{{.Nope}}', "can't evaluate field Nope"],
    ['{{if .Config.Nope}}{{end}}', "can't evaluate field Nope"],
    ['{{strSlice "a"}}', 'wrong number of args for strSlice: want 2 to 3 got 1'],
    ['{{if true}}', 'has no {{end}}'],
    ['{{end}}', 'unexpected {{end}}'],
    ['{{.Name', 'is not closed'],
    ['{{$x}}', 'undefined variable'],
    ['{{(print "a"}}', 'unclosed left paren'],
    ['{{}}', 'missing value'],
    [`{{${'('.repeat(100)}1${')'.repeat(100)}}}`, 'nested deeper'],
  ])('the template %s fails when it is parsed: %s', (text, message) => {
    expect(() => parseTemplate(text, sample)).toThrow(TemplateError);
    expect(() => parseTemplate(text, sample)).toThrow(message);
    expect(validateRegistratorOptions(optionsOf({ tags: text }))[0]).toContain(`-tags: `);
  });

  test('template output is limited in size', () => {
    const long = `{{range .}}{{end}}`.replace('.', '(split "" $.ID)').replace('{{end}}', `${'x'.repeat(2000)}{{end}}`);
    expect(() => render(long)).toThrow('longer than');
  });
});

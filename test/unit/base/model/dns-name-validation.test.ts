import { describe, expect, test } from 'vitest';
import { nodeNameDnsProblem, serviceNameDnsProblem, serviceTagDnsProblem } from '../../../../src/base/model/index.ts';

describe('DNS name validation', () => {
  test.each(['web', 'Web-2', 'a_b', 'a:b', '0', 'x'.repeat(63), "it's", 'a+b'])('the name %s is valid', (name) => {
    expect(serviceNameDnsProblem(name)).toBeUndefined();
    expect(serviceTagDnsProblem(name)).toBeUndefined();
  });

  test.each([
    ['api.v2.example', 'it contains a dot, which separates DNS labels'],
    ['', 'it contains an empty label'],
    [' web', 'it contains whitespace'],
    ['"quoted"', 'it contains the character "\\""'],
    ['müller', 'it contains the character "ü"'],
    ['shop😀', 'it contains the character "😀"'],
    ['a;b', 'it contains the character ";"'],
    ['x'.repeat(80), 'it has 80 characters, and the maximum is 63'],
  ])('%j is not a valid service name', (name, problem) => {
    expect(serviceNameDnsProblem(name)).toBe(problem);
  });

  test('a node name may contain dots, but no empty label between them', () => {
    expect(nodeNameDnsProblem('host.dom.example')).toBeUndefined();
    expect(nodeNameDnsProblem('host..example')).toBe('it contains an empty label');
  });

  test('a tag may contain dots between valid labels', () => {
    expect(serviceTagDnsProblem('v1.2')).toBeUndefined();
    expect(serviceTagDnsProblem('v1..2')).toBe('it contains an empty label');
    expect(serviceTagDnsProblem(' green')).toBe('it contains whitespace');
  });

  test.each(['urlprefix-/shop', 'traefik.enable=true', 'traefik.http.routers.a.rule=Host(`a.example`)'])(
    'a tag that configures a reverse proxy is not reported as an invalid DNS name: %s',
    (tag) => {
      expect(serviceTagDnsProblem(tag)).toBeUndefined();
    },
  );
});

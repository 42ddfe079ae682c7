import { describe, expect, test } from 'vitest';
import { AgentTokens } from '../../../../src/agent/security/tokens.ts';
import type { Logger } from '../../../../src/base/interfaces/index.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';

const configured = {
  default: 'd',
  agent: '',
  agent_master: 'm',
  replication: '',
  dns: '',
  config_file_service_registration: '',
};

function tokensWith(files: MemoryFiles | undefined): { tokens: AgentTokens; warnings: string[] } {
  const warnings: string[] = [];
  const logger: Logger = {
    trace() {},
    debug() {},
    info() {},
    warn: (message) => void warnings.push(message),
    error() {},
    named: () => logger,
  };
  return { tokens: new AgentTokens({ configured, files, logger }), warnings };
}

describe('the agent’s own tokens', () => {
  test('the agent token falls back to the default token', () => {
    const { tokens } = tokensWith(undefined);
    expect([tokens.user, tokens.agent]).toEqual(['d', 'd']);
    tokens.configure({ ...configured, agent: 'a' });
    expect(tokens.agent).toBe('a');
  });

  test('DNS queries and services from configuration files can each use their own token', async () => {
    const { tokens } = tokensWith(undefined);
    expect([tokens.dns, tokens.files]).toEqual(['d', 'd']);
    await tokens.set('dns', 'n');
    tokens.configure({ ...configured, config_file_service_registration: 'f' });
    expect([tokens.dns, tokens.files, tokens.user]).toEqual(['n', 'f', 'd']);
  });

  test('a token set through the API overrides the configuration, even after a restart', async () => {
    const files = new MemoryFiles();
    const before = tokensWith(files).tokens;
    await Promise.all([before.set('default', 'x'), before.set('agent', 'y')]);
    const { tokens, warnings } = tokensWith(files);
    await tokens.load();
    expect([tokens.user, tokens.agent]).toEqual(['x', 'y']);
    expect(warnings).toHaveLength(1);
    tokens.configure({ ...configured, default: 'z' });
    expect(tokens.user).toBe('x');
  });

  test.each([[{ agent_master: 'r' }], [{ agent_recovery: 'r' }], [{ agent_master: 'old', agent_recovery: 'r' }]])(
    'the tokens of a Consul file with %j are loaded, and survive a rewrite',
    async (recovery) => {
      const files = new MemoryFiles();
      const others = { default: 'x', dns: 'n', config_file_service_registration: 'f', replication: 'p', future: 'u' };
      await files.write('acl-tokens.json', JSON.stringify({ ...others, ...recovery }));
      const saved = (): unknown => JSON.parse(files.files.get('acl-tokens.json')!);
      const { tokens } = tokensWith(files);
      await tokens.load();
      expect([tokens.isAgentMaster('r'), tokens.user, tokens.dns, tokens.files]).toEqual([true, 'x', 'n', 'f']);
      await tokens.set('agent', 'a');
      expect(saved()).toEqual({ ...others, agent: 'a', agent_master: 'r', agent_recovery: 'r' });
      await tokens.set('agent_master', '');
      expect(saved()).toEqual({ ...others, agent: 'a' });
    },
  );

  test('a recovery token that Consul has saved replaces the configured agent master token', async () => {
    const files = new MemoryFiles();
    await files.write('acl-tokens.json', JSON.stringify({ agent_recovery: 'r' }));
    const accepted = (tokens: AgentTokens) => ['m', 'r', 'new'].filter((secret) => tokens.isAgentMaster(secret));
    const restart = async () => {
      const started = tokensWith(files);
      await started.tokens.load();
      return started;
    };
    const { tokens, warnings } = await restart();
    expect([accepted(tokens), warnings]).toEqual([['r'], [expect.stringContaining('using the persisted token')]]);
    await tokens.set('agent_master', 'new');
    expect([accepted(tokens), accepted((await restart()).tokens)]).toEqual([['new'], ['new']]);
  });

  test('setting an empty token clears it', async () => {
    const { tokens } = tokensWith(undefined);
    await tokens.set('default', '');
    expect(tokens.user).toBe('');
  });

  test('a corrupt token file causes a warning', async () => {
    const files = new MemoryFiles();
    await files.write('acl-tokens.json', '{');
    const { tokens, warnings } = tokensWith(files);
    await tokens.load();
    expect(tokens.user).toBe('d');
    expect(warnings).toHaveLength(1);
  });

  test('a disk read error causes a warning', async () => {
    const files = new MemoryFiles();
    files.read = () => Promise.reject(new Error('EIO: i/o error, read'));
    const { tokens, warnings } = tokensWith(files);
    await tokens.load();
    expect([tokens.user, warnings.length]).toEqual(['d', 1]);
  });

  test('an empty token never matches the agent master token', async () => {
    const { tokens } = tokensWith(undefined);
    expect(tokens.isAgentMaster('m')).toBe(true);
    await tokens.set('agent_master', '');
    expect(tokens.isAgentMaster('')).toBe(false);
  });
});

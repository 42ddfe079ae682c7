// Upgrades the agents under applications that the last release has deployed. older-releases/ has a file for each other release.
import { describe } from 'vitest';
import { previousVersion } from '../../helpers/releases.ts';
import { describeUpgrade } from './upgraded-applications.ts';

describe('some applications', () =>
  describeUpgrade(previousVersion, ['derived-call', 'derived-own-files', 'folded-command', 'inline-files']));

describe('all applications', { tags: 'release' }, () => describeUpgrade(previousVersion));

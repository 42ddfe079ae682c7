import { EventEmitter } from 'node:events';
import { describe, expect, test } from 'vitest';
import { logCrashes } from '../../../src/agent/crash-log.ts';
import { recordingLogger } from '../../helpers/components/checks.ts';

describe('the crash log', () => {
  test('the crash log records the error and its origin until the listener is removed', () => {
    const { logger, lines } = recordingLogger();
    const source = new EventEmitter();
    const removeListener = logCrashes(source, logger);
    const error = new Error('out of order');
    source.emit('uncaughtExceptionMonitor', error, 'unhandledRejection');
    removeListener();
    source.emit('uncaughtExceptionMonitor', error, 'uncaughtException');
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatchObject({ level: 'error', fields: { error, origin: 'unhandledRejection' } });
  });
});

/** Limits the warnings and errors that a peer can cause, so that a flood of bad input does not flood the log. */
import type { Clock } from './clock.ts';
import type { LogFields, Logger } from './logger.ts';

/** The length of one counting period, in ms. */
const periodMs = 10_000;
/** The number of warnings and errors that are logged in one period. */
const linesPerPeriodMax = 50;

/** Returns a logger that omits excess warnings and errors. The next line that is logged states their number. */
export function rateLimitedLogger(logger: Logger, clock: Clock): Logger {
  let periodEndMs = Number.NEGATIVE_INFINITY;
  let lines = 0;
  const log = (level: 'warn' | 'error', message: string, fields: LogFields | undefined): void => {
    const nowMs = clock.monotonicMs();
    let omitted = 0;
    if (nowMs >= periodEndMs) {
      omitted = lines - linesPerPeriodMax;
      periodEndMs = nowMs + periodMs;
      lines = 0;
    }
    if (++lines > linesPerPeriodMax) return;
    logger[level](message, omitted > 0 ? { ...fields, omitted_lines: omitted } : fields);
  };
  return {
    trace: (message, fields) => logger.trace(message, fields),
    debug: (message, fields) => logger.debug(message, fields),
    info: (message, fields) => logger.info(message, fields),
    warn: (message, fields) => log('warn', message, fields),
    error: (message, fields) => log('error', message, fields),
    wants: (level) => logger.wants?.(level) ?? true,
    named: (name) => rateLimitedLogger(logger.named(name), clock),
  };
}

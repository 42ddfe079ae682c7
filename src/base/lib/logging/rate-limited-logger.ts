/** Limits the warnings and errors that a peer can cause, so that a flood of bad input does not flood the log. */
import type { Clock, LogFields, Logger } from '../../interfaces/index.ts';

/** The length of one counting period, in ms. */
const periodMs = 10_000;
/** The number of lines with the same message that are logged in one period. */
const linesPerPeriodMax = 20;
/** The number of messages that are counted separately. Further ones share a count, because some contain names. */
const messagesMax = 32;

/** Returns a logger that omits excess warnings and errors. The first line of the next period states their number. */
export function rateLimitedLogger(logger: Logger, clock: Clock): Logger {
  const counts = new Map<string, number>();
  let periodEndMs = Number.NEGATIVE_INFINITY;
  const log = (level: 'warn' | 'error', message: string, fields: LogFields | undefined): void => {
    const nowMs = clock.monotonicMs();
    let omitted = 0;
    if (nowMs >= periodEndMs) {
      for (const count of counts.values()) omitted += Math.max(0, count - linesPerPeriodMax);
      counts.clear();
      periodEndMs = nowMs + periodMs;
    }
    const key = counts.has(message) || counts.size < messagesMax ? message : '';
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    if (count > linesPerPeriodMax) return;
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

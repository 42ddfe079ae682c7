/** Provides the methods of Go's `time.Time` that templates use on the engine's timestamps. All results are in UTC. */

/** The zero value of `time.Time`, which the engine reports for an event that has not happened. */
export const zeroTime = '0001-01-01T00:00:00Z';

const timestampLengthMax = 40;
const monthNames = 'January February March April May June July August September October November December'.split(' ');
const dayNames = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');

/** Returns undefined if the value is not an RFC 3339 timestamp. */
export function parseTimestamp(value: unknown): Date | undefined {
  if (typeof value !== 'string' || value.length > timestampLengthMax || !/^\d{4}-\d\d-\d\dT/.test(value))
    return undefined;
  const time = new Date(value);
  return Number.isNaN(time.getTime()) ? undefined : time;
}

/** Returns the results of the methods that take no arguments, by name. */
export function timeMethods(time: Date): Readonly<Record<string, string | number | boolean>> {
  return {
    Unix: Math.floor(time.getTime() / 1000),
    UnixMilli: time.getTime(),
    Year: time.getUTCFullYear(),
    Month: monthNames[time.getUTCMonth()]!,
    Day: time.getUTCDate(),
    Weekday: dayNames[time.getUTCDay()]!,
    Hour: time.getUTCHours(),
    Minute: time.getUTCMinutes(),
    Second: time.getUTCSeconds(),
    IsZero: time.getTime() === Date.parse(zeroTime),
    UTC: time.toISOString(),
  };
}

/** Implements `Format` for the common elements of Go's reference time, `Mon Jan 2 15:04:05 MST 2006`. */
export function formatTime(time: Date, layout: string): string {
  const [year = '', month = '', day = '', hour = '', minute = '', second = ''] = time.toISOString().split(/\D/);
  const [monthName, dayName] = [monthNames[time.getUTCMonth()]!, dayNames[time.getUTCDay()]!];
  // Longer layout elements are listed before their prefixes, so that `January` matches before `Jan`.
  const elements = new Map([
    ['2006', year],
    ['January', monthName],
    ['Jan', monthName.slice(0, 3)],
    ['Monday', dayName],
    ['Mon', dayName.slice(0, 3)],
    ['MST', 'UTC'],
    ['Z07:00', 'Z'],
    ['Z0700', 'Z'],
    ['-07:00', '+00:00'],
    ['-0700', '+0000'],
    ['01', month],
    ['02', day],
    ['04', minute],
    ['05', second],
    ['06', year.slice(2)],
    ['15', hour],
    ['1', String(Number(month))],
    ['2', String(Number(day))],
  ]);
  return layout.replaceAll(new RegExp([...elements.keys()].join('|'), 'g'), (element) => elements.get(element)!);
}

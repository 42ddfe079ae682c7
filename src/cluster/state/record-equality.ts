/**
 * Detects whether a write changes a record. As in Consul, the comparison is deep, list order matters, and nil differs
 * from an empty list or map. An omitted field equals its zero value, as in a decoded Go struct.
 */

/**
 * Fields that are maps with user-defined keys. In these maps, a missing key and a key with an empty value count as
 * different.
 */
const userMapFields = new Set(['Meta', 'TaggedAddresses', 'Config', 'Header']);

type Fields = Readonly<Record<string, unknown>>;

/** Compares two records, except for the `ignored` fields. */
export function sameRecord(a: object, b: object, ignored: ReadonlySet<string>): boolean {
  return sameStruct(a as Fields, b as Fields, ignored);
}

const none: ReadonlySet<string> = new Set();

function sameStruct(a: Fields, b: Fields, ignored: ReadonlySet<string>): boolean {
  for (const key in a) {
    if (!ignored.has(key) && !sameField(a[key], b[key], userMapFields.has(key))) return false;
  }
  for (const key in b) {
    if (!(key in a) && !ignored.has(key) && !sameField(undefined, b[key], userMapFields.has(key))) return false;
  }
  return true;
}

function sameField(a: unknown, b: unknown, isUserMap: boolean): boolean {
  if (a === b) return true;
  if (a === undefined) return isUserMap ? b === null : isZero(b);
  if (b === undefined) return isUserMap ? a === null : isZero(a);
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (isUserMap) return sameValue(a, b);
  if (Array.isArray(a) || Array.isArray(b)) {
    return (
      Array.isArray(a) &&
      Array.isArray(b) &&
      a.length === b.length &&
      a.every((item, i) => sameField(item, b[i], false))
    );
  }
  return sameStruct(a as Fields, b as Fields, none);
}

/**
 * Compares the contents of a user-defined map. Unlike in a struct, a missing key differs from a key with a zero value.
 */
function sameValue(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    return Array.isArray(a) && Array.isArray(b) && a.length === b.length && a.every((item, i) => sameValue(item, b[i]));
  }
  const keys = Object.keys(a);
  return (
    keys.length === Object.keys(b).length &&
    keys.every((key) => Object.hasOwn(b, key) && sameValue((a as Fields)[key], (b as Fields)[key]))
  );
}

function isZero(value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === 0 || value === 0n || value === false) {
    return true;
  }
  return typeof value === 'object' && !Array.isArray(value) && isZeroStruct(value as Fields);
}

function isZeroStruct(value: Fields): boolean {
  for (const key in value) if (!isZero(value[key])) return false;
  return true;
}

/** Reads and writes nested objects by dotted paths such as `ports.http`, and derives their types. */

type Block = Record<string, unknown>;

/** Splits a path into the names of its blocks and its last name. The dot in `disable_compat_1.9` is part of the name. */
export function splitPath(path: string): readonly [blocks: readonly string[], last: string] {
  const names = path.split(/\.(?!\d)/);
  return [names.slice(0, -1), names.at(-1)!];
}

/** Returns the block that contains the path's last name, or undefined if there is none, and that name. */
export function locate(root: object, path: string): readonly [block: Block | undefined, last: string] {
  const [blocks, last] = splitPath(path);
  return [blocks.reduce<Block | undefined>((block, name) => block?.[name] as Block | undefined, root as Block), last];
}

export function valueAt(root: object, path: string): unknown {
  const [block, last] = locate(root, path);
  return block?.[last];
}

/** Sets the value at a path. A block on the way is created if it is missing, and copied if it is frozen. */
export function setValueAt(root: object, path: string, value: unknown): void {
  const [blocks, last] = splitPath(path);
  let block = root as Block;
  for (const name of blocks) {
    const inner = block[name] as Block | undefined;
    block = block[name] = inner === undefined || Object.isFrozen(inner) ? { ...inner } : inner;
  }
  block[last] = value;
}

/** Puts `block` and a dot before each key of `rows`. */
export function inBlock<Name extends string, Rows extends object>(
  block: Name,
  rows: Rows,
): { [K in keyof Rows & string as `${Name}.${K}`]: Rows[K] } {
  return Object.fromEntries(Object.entries(rows).map(([key, row]) => [`${block}.${key}`, row])) as never;
}

type FirstName<Path> = Path extends `${infer Name}.${string}` ? Name : Path & string;
type Inside<Flat, Name extends string> = {
  [Path in keyof Flat as Path extends `${Name}.${infer Rest}` ? Rest : never]: Flat[Path];
};

/** Turns `{ 'ports.http': number }` into `{ ports: { http: number } }`. */
export type Nested<Flat> = {
  readonly [Name in FirstName<keyof Flat>]: Name extends keyof Flat ? Flat[Name] : Nested<Inside<Flat, Name>>;
};

/** Like {@link Nested}, with every property optional. */
export type NestedPartial<Flat> = {
  readonly [Name in FirstName<keyof Flat>]?: Name extends keyof Flat ? Flat[Name] : NestedPartial<Inside<Flat, Name>>;
};

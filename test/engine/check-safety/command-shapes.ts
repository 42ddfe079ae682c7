/** The ways in which users wrap a query in a check. Each succeeds if the query does, and hangs with it. */
export function commandShapes(probe: string): readonly string[] {
  return [
    probe,
    `${probe} || exit 2`,
    `${probe} | grep -c 1 || exit 2`,
    `[ -n "$(${probe} | cat)" ] || exit 2`,
    `(${probe} || exit 3) || exit 2`,
    `${probe} & ${probe} & wait`,
    `until ${probe}; do sleep 1; done`,
    '/tmp/check || exit 2',
    `/usr/bin/timeout 999 ${probe} || exit 2`,
    `exec gosu nobody ${probe}`,
    `/usr/bin/setpriv --reuid=65534 ${probe} || exit 2`,
    `/usr/bin/su -m -s /bin/sh nobody -c "PATH=$PATH"' ${probe}' || exit 2`,
  ];
}

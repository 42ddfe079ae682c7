/**
 * A reviver for `JSON.parse` that removes the empty `TransparentProxy` from service defaults, so that they can be
 * compared with those of Consul 1.8.7. Portolan always returns the field, as later versions of Consul do.
 */
export function withoutNewerFields(_key, value) {
  if (value?.Kind === 'service-defaults' && JSON.stringify(value.TransparentProxy) === '{}')
    delete value.TransparentProxy;
  return value;
}

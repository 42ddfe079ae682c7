// Tests how `doctor NAME` finds the host and the port in what a user pastes.
import { expect, test } from 'vitest';
import { parseCalledName } from '../../../../src/cli/diagnosis/trace/called-name.ts';

const parse = (text: string) => parseCalledName(text, 'consul');

test.each([
  ['db', { service: 'db', tag: '', port: undefined, kind: undefined }],
  ['Primary.db.virtual.DC2.consul.', { service: 'db', tag: 'Primary', datacenter: 'dc2', kind: 'virtual' }],
  ['db.service.consul', { service: 'db', datacenter: undefined, kind: 'service' }],
  ['jdbc:postgresql://shop-db.virtual.consul:5432/shop', { service: 'shop-db', datacenter: undefined, port: 5432 }],
  ['https://web/users/a@example.com', { service: 'web', port: 443 }],
  ['getaddrinfo ENOTFOUND db.virtual.consul', { service: 'db', kind: 'virtual' }],
  ['lookup db.virtual.consul on 127.0.0.11:53: no such host', { service: 'db', port: undefined }],
  ['connect ECONNREFUSED 198.18.0.7:5432', { host: '198.18.0.7', port: 5432 }],
  ['mysql -h db.virtual.consul -pp@s3cret', { host: 'db.virtual.consul' }],
  ['api.service.example.com:443', { service: 'api.service.example.com', kind: undefined }],
  ['[::1]:8080', { host: '::1', port: 8080 }],
  ['udp://statsd:8125', { host: 'statsd', scheme: 'udp' }],
  ['statsd:8125/udp', { port: 8125, scheme: 'udp' }],
  ['api.v2', { service: 'api.v2', tag: '' }],
  ['service', { service: 'service' }],
])('the name %s is parsed', (text, expected) => {
  expect(parse(text)).toMatchObject(expected);
});

const withPort = [
  'db:5432',
  'db:5432/shop',
  'dns:///db:5432',
  'TOKEN_SERVICE_ADDR=db:5432',
  'postgres://db/shop',
  'postgres://app:s3cret@db:5432/shop?ssl=1',
  'postgres://app:p@s3cret@db:5432',
  'postgres://app:s3/cr#e?t@db:5432/shop',
  'postgres://app:123/s3cret@db/shop',
  'postgres://db:5432/shop?user=app&password=a@s3cret',
  'postgres://app:s3cret@db:5432,other:5433/shop',
  'DATABASE_URL="postgresql+asyncpg://app:s3cret@db:5432/shop"',
  'redis://:s3cret@db:5432/0',
  'jdbc:sqlserver://db:5432;user=app;password=a@s3cret',
  'jdbc:oracle:thin:app/s3cret@//db:5432/shop',
  'app:s3cret@tcp(db:5432)/shop',
  'db:5432,password=a@s3cret,ssl=false',
  'postgres://s3c/ret@db',
  'jdbc:mysql://db:5432/shop&password=my@s3cret',
  'postgres://db/shop?user=app@example.com',
  'psql postgres://app:s3cret@db -c quit',
  "password='a host=s3cret' host=db port=5432",
  'Server=tcp:db,5432;User Id=app;Password=x://s3cret;',
  'Host=db;Port=5432;Password=s3cret',
  'dial tcp db:5432: connect: connection refused',
];

test.each(withPort)('only the host and the port of %s are kept', (text) => {
  expect(parse(text)).toMatchObject({
    host: 'db',
    kind: undefined,
    service: 'db',
    tag: '',
    datacenter: undefined,
    port: 5432,
  });
});

const invalid = [
  'app:s3cret',
  'postgres://app:s3cret@',
  'postgres://app:s3cret',
  'password=s3cret',
  'user=app password=s3cret:1',
  'password=s3cret,cache:6379',
  'postgres://app:x@s3cret;z=7@db:5432/shop',
  'nats://s3cret;x=1@nats:4222',
  'curl http://web:80 -u app:p@s3cret',
  'redis-cli -h cache -a p@s3cret',
  'redis-cli -h cache -a s3cret:123',
  'mysql -h db -uroot -ps3cret',
  'getaddrinfo ENOTFOUND db',
  'lookup db on 127.0.0.11:53: no such host',
  'unix:///var/run/app.sock',
  'db:70000',
];

test.each(invalid)('the error about %s does not quote it', (text) => {
  expect(() => parse(text)).toThrow(
    /^The argument has no valid host and port\. Pass them alone, as in: portolan doctor db:5432$/,
  );
});

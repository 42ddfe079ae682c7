import { expect, test } from 'vitest';
import {
  redactLeadingCredentials,
  redactUrl,
  redactUrlAndQuery,
  redactUrls,
} from '../../../../../src/base/lib/index.ts';

test.each([
  ['http://user:hunter2@host/a@b', 'http://user:xxxxx@host/a@b'],
  ['http://:hunter2@host', 'http://:xxxxx@host'],
  ['http://me@example.com:hun@ter 2@host:80/', 'http://me@example.com:xxxxx@host:80/'],
  [' HTTP://user:hunter2@host', ' HTTP://user:xxxxx@host'],
  ['http://user:hun/ter#2@host/', 'http://user:xxxxx@host/'],
  ['user:hunter2@host/path', 'user:xxxxx@host/path'],
  ['http://user@host:80/a:b@c', 'http://user@host:80/a:b@c'],
  ['http://host:80?mail=a@b', 'http://host:80?mail=a@b'],
])('the URL %j is shown as %j', (url, expected) => {
  expect(redactUrl(url)).toBe(expected);
});

test('the password of every URL in a text is redacted', () => {
  expect(redactUrls('from http://a:b@c/ to postgres://d:e@f@g and http://h:80/i@j')).toBe(
    'from http://a:xxxxx@c/ to postgres://d:xxxxx@g and http://h:80/i@j',
  );
});

test.each([
  ['http://u:p@host/?full=1&Password=a b#c&raw', 'http://u:xxxxx@host/?full=1&Password=xxxxx&raw'],
  ['http://host/?apiKey=a&X-Amz-Signature=b;c', 'http://host/?apiKey=xxxxx&X-Amz-Signature=xxxxx'],
  ['http://host/?a=1;token=b&next=/login?pwd=c', 'http://host/?a=1;token=xxxxx&next=/login?pwd=xxxxx'],
  ['http://host/token=a?token=&format=token', 'http://host/token=a?token=&format=token'],
])('the URL %j with its query is shown as %j', (url, expected) => {
  expect(redactUrlAndQuery(url)).toBe(expected);
});

test.each([
  ['postgres://app:k3J/9xQ@db/x', 'postgres://app:xxxxx@db/x'],
  ['amqp://app:/a?b#c@queue', 'amqp://app:xxxxx@queue'],
  ['redis://app:12#ab@cache', 'redis://app:xxxxx@cache'],
  ['redis://app:12,ab@cache', 'redis://app:xxxxx@cache'],
  ['https://0123456789abcdef@git.example.com', 'https://xxxxx@git.example.com'],
  ['http://host:80?mail=a@b', 'http://host:80?mail=a@b'],
  ['{"url":"http://host:80","mail":"a@b"}', '{"url":"http://host:80","mail":"a@b"}'],
  ['{"url":"http://host","mail":"a@b"}', '{"url":"http://host","mail":"a@b"}'],
])('the text %j is shown as %j', (text, expected) => {
  expect(redactUrls(text)).toBe(expected);
});

test('a password with a slash is redacted if the start of its URL was cut off', () => {
  expect(redactLeadingCredentials('3J/9xQ@db/x failed')).toBe('xxxxx@db/x failed');
});

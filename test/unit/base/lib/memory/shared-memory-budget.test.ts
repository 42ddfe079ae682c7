import { expect, test } from 'vitest';
import { type Reservation, SharedMemoryBudget } from '../../../../../src/base/lib/index.ts';

function budgetOf(bytesMax: number) {
  const budget = new SharedMemoryBudget(() => bytesMax);
  const evicted: string[] = [];
  const reserve = (client: string, name: string, bytes: number): Reservation => {
    const reservation = budget.reserve(client, () => evicted.push(name));
    reservation.resize(bytes);
    return reservation;
  };
  return { reserve, evicted };
}

test('when the budget is exceeded, the oldest reservation of the client with the most bytes is evicted', () => {
  const { reserve, evicted } = budgetOf(100);
  reserve('small', 'oldest of all', 10);
  reserve('large', 'first', 45);
  reserve('large', 'second', 45);
  expect(evicted).toEqual([]);
  reserve('other', 'newcomer', 20);
  expect(evicted).toEqual(['first']);
  reserve('large', 'third', 45);
  expect(evicted).toEqual(['first', 'second']);
});

test('released bytes are available again', () => {
  const { reserve, evicted } = budgetOf(100);
  reserve('a', 'first', 100).resize(0);
  reserve('a', 'second', 100);
  expect(evicted).toEqual([]);
});

test('a reservation that exceeds the whole budget is evicted', () => {
  const { reserve, evicted } = budgetOf(100);
  reserve('a', 'small', 1);
  reserve('b', 'huge', 101);
  expect(evicted).toEqual(['huge']);
});

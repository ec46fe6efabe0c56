import { afterEach, expect, test, vi } from 'vitest';
import { Tickets } from '../../../src/console/server/tickets.js';
import { LIMITS } from '../../../src/core/limits.js';

afterEach(() => void vi.useRealTimers());

test('each ticket works once, and nothing else does', () => {
  const tickets = new Tickets();
  const [first, second] = [tickets.issue(), tickets.issue()];
  const attempts = ['', new Tickets().issue(), second, first, first];
  expect(attempts.map((ticket) => tickets.redeem(ticket))).toEqual([
    false,
    false,
    true,
    true,
    false,
  ]);
});

test('a ticket that no browser has used expires', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const tickets = new Tickets();
  const [early, late] = [tickets.issue(), tickets.issue()];
  vi.advanceTimersByTime(LIMITS.console_ticket_ms - 1);
  expect(tickets.redeem(early)).toBe(true);
  vi.advanceTimersByTime(2);
  expect(tickets.redeem(late)).toBe(false);
});

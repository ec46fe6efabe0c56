import { describe, expect, test } from 'vitest';
import { backoffMs, Failover } from '../../../src/client/connection/failover.js';
import { LIMITS } from '../../../src/core/limits.js';

const first = LIMITS.client_backoff_first_ms;

describe('Failover', () => {
  test('the first round has no delay, and each later round has a longer one', () => {
    const failover = new Failover(['a', 'b'], () => 1);
    const seen: [string, number][] = [];
    for (let attempt = 0; attempt < 6; attempt += 1) {
      const delay = failover.delayMs();
      seen.push([failover.next(), delay]);
      failover.failed({ fatal: false });
    }
    expect(seen).toEqual([
      ['a', 0],
      ['b', 0],
      ['a', first],
      ['b', first],
      ['a', 2 * first],
      ['b', 2 * first],
    ]);
  });

  test('after a working connection the other endpoints are tried first, without delay', () => {
    const failover = new Failover(['a', 'b', 'c']);
    expect([failover.next(), failover.next()]).toEqual(['a', 'b']);
    failover.failed({ fatal: false });
    failover.succeeded();
    failover.failed({ fatal: false });
    expect(failover.delayMs()).toBe(0);
    expect(failover.next()).toBe('c');
    expect(failover.allFailed).toBe(false);
  });

  test('an endpoint that accepts connections but never responds causes a back-off', () => {
    const failover = new Failover(['a'], () => 0);
    failover.next();
    failover.failed({ fatal: false });
    expect(failover.delayMs()).toBe(first / 2);
  });

  test('continues after the last endpoint tried when the list of endpoints changes', () => {
    const failover = new Failover(['a', 'b']);
    failover.next();
    failover.setEndpoints(['c', 'a', 'd']);
    expect([failover.next(), failover.next(), failover.next()]).toEqual(['d', 'c', 'a']);
    failover.setEndpoints(['e', 'f']);
    expect(failover.next()).toBe('e');
  });

  test('notices when every endpoint has refused', () => {
    const failover = new Failover(['a', 'b']);
    failover.failed({ fatal: true });
    expect(failover.allRefused).toBe(false);
    failover.failed({ fatal: false });
    failover.failed({ fatal: true });
    expect(failover.allRefused).toBe(false);
    failover.failed({ fatal: true });
    expect(failover.allRefused).toBe(true);
    failover.succeeded();
    expect(failover.allRefused).toBe(false);
  });
});

test('the back-off is between half a step and a full step, and is capped', () => {
  expect(backoffMs(1, () => 0)).toBe(first / 2);
  expect(backoffMs(3, () => 1)).toBe(4 * first);
  expect(backoffMs(1000, () => 1)).toBe(LIMITS.client_backoff_max_ms);
});

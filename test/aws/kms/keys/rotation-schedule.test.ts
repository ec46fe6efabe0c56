import { describe, expect, test } from 'vitest';
import { enabledAt, rotatedAt } from '../../../../src/aws/kms/keys/rotation-schedule.js';

const DAY = 86_400;
const NOW = 1_800_000_000.123;
const year = enabledAt(NOW, 365);

test('the first rotation is due one period after rotation is enabled', () => {
  expect(year).toEqual({ periodDays: 365, next: 1_831_536_000.123 });
  expect(enabledAt(NOW, 90).next).toBe(1_807_776_000.123);
});

describe('the next rotation is due', () => {
  test("one period after this one's due date, however late on that day it ran", () => {
    const second = { periodDays: 365, next: 1_863_072_000.123 };
    expect(rotatedAt(year.next, year)).toEqual(second);
    expect(rotatedAt(year.next + 59, year)).toEqual(second);
    expect(rotatedAt(year.next + DAY - 1, year)).toEqual(second);
  });

  test('one period after this one if its due date was missed, by a day or by several periods', () => {
    for (const lateDays of [1, 40, 3 * 365]) {
      const made = year.next + lateDays * DAY;
      const { periodDays, next } = rotatedAt(made, year);
      expect([periodDays, Math.round((next - made) / DAY)]).toEqual([365, 365]);
    }
  });
});

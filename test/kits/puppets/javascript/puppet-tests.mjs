import { test } from 'keyspan/vitest';
import { expect } from 'vitest';
import { obey } from './obey.mjs';

export function declarePuppets() {
  for (let number = 0; number < Number(process.env.PUPPET_TESTS); number += 1) {
    test(`obeys ${number}`, { timeout: 0 }, async ({ keyspan, skip }) => {
      const ending = await obey(keyspan);
      skip(ending === 'skip');
      expect(ending, 'told to fail').toBe('pass');
    });
  }
}

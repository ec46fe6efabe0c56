// Vitest then skips the kit's own hook, but the other files' tests must not wait for this one.
import { afterAll, test } from 'vitest';

test('passes before a broken hook', () => {});

afterAll(() => {
  throw new Error('the teardown is broken');
});

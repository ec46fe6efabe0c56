import { expect, test, vi } from 'vitest';
import { UseCount } from '../../../src/core/tasks/use-count.js';

test('a resource is closed once it is retired and its last user has finished', () => {
  const close = vi.fn<() => void>();
  const uses = new UseCount(close);
  uses.hold()[Symbol.dispose]();
  const first = uses.hold();
  uses.retire();
  const second = uses.hold();
  first[Symbol.dispose]();
  expect(close).not.toHaveBeenCalled();
  second[Symbol.dispose]();
  expect(close).toHaveBeenCalledOnce();
  expect(() => uses.hold()).toThrow('held before it is closed');
});

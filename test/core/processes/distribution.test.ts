import { expect, test } from 'vitest';
import { restoreCallerVariables } from '../../../src/core/processes/distribution.js';

test("the variables that the archive's scripts changed or dropped are restored", () => {
  const env = {
    LD_LIBRARY_PATH: '/archive/lib',
    keyspan_caller_LD_LIBRARY_PATH: '',
    keyspan_caller_NODE_OPTIONS: '--inspect',
    keyspan_caller_dropped: Buffer.from('a.b=1=2\n3\0c-d=\0').toString('base64'),
  };
  restoreCallerVariables(env);
  expect(env).toEqual({ NODE_OPTIONS: '--inspect', 'a.b': '1=2\n3', 'c-d': '' });
});

test('without those scripts, the environment stays as it is', () => {
  const env = { LD_LIBRARY_PATH: '/mine', NODE_OPTIONS: '--inspect' };
  restoreCallerVariables(env);
  expect(env).toEqual({ LD_LIBRARY_PATH: '/mine', NODE_OPTIONS: '--inspect' });
});

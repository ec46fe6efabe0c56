import { execFileSync, spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { UNSCALED_LIMITS } from '../../src/core/limits.js';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

function loadLimits(factor: string): typeof UNSCALED_LIMITS {
  const file = JSON.stringify(packageFile('dist/core/limits.js'));
  const script = `import(${file}).then(({ LIMITS }) => console.log(JSON.stringify(LIMITS)))`;
  const env = { KEYSPAN_TIMEOUT_FACTOR: factor };
  return JSON.parse(execFileSync(process.execPath, ['-e', script], { env, encoding: 'utf8' }));
}

test('the factor raises time limits, but does not delay the detection of a hung HSM', () => {
  const limits = loadLimits('2.5');
  expect(limits).toMatchObject({ work_timeout_ms: 1_500_000, request_timeout_ms: 25_000 });
  const detection = Object.entries(UNSCALED_LIMITS).filter(([name]) =>
    /^(?:heartbeat|hung|hsm_busy)_/.test(name),
  );
  expect(detection).not.toEqual([]);
  expect(limits).toMatchObject(Object.fromEntries(detection));
});

test.each(['0.01', '100'])('at a factor of %s, callers outwait the daemon', (factor) => {
  const limits = loadLimits(factor);
  const { request_timeout_ms, key_creation_timeout_ms } = limits;
  const longest = Math.max(request_timeout_ms, key_creation_timeout_ms);
  expect(limits.p11_module_timeout_ms).toBeGreaterThan(longest);
  expect(limits.operator_timeout_ms).toBeGreaterThan(longest);
  expect(limits.client_request_timeout_ms).toBeGreaterThan(request_timeout_ms);
  expect(limits.work_answer_timeout_ms).toBeGreaterThan(limits.work_timeout_ms);
});

test.each(['0', '2x'])('a command refuses the factor %s', (factor) => {
  const env = { KEYSPAN_HOME: temporaryDirectory(), KEYSPAN_TIMEOUT_FACTOR: factor };
  const args = [packageFile('dist/cli/keyspan.cjs'), 'status'];
  const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  expect(stderr).toContain('KEYSPAN_TIMEOUT_FACTOR must be a number from 0.01 to 100');
  expect(status).toBe(252);
});

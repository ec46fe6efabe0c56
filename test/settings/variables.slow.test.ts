import { afterEach, expect, test, vi } from 'vitest';
import { startKeyspan } from '../../src/testing/testing.js';

afterEach(() => void vi.unstubAllEnvs());

test('a temporary installation follows the variables too', async () => {
  vi.stubEnv('KEYSPAN_HSMS', '1').stubEnv('KEYSPAN_REGION', 'eu-west-1');
  await using keyspan = await startKeyspan();
  expect([keyspan.aws.region, keyspan.endpoints.websocket.length]).toEqual(['eu-west-1', 1]);
});

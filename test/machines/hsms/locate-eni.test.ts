import { expect, test } from 'vitest';
import { locateEni } from '../../../src/machines/hsms/locate-eni.js';

const PRESENT: Record<string, object> = {
  here: { host: 'here.test', network: 'one' },
  beside: { host: 'here.test', network: 'one' },
  far: { host: 'far.test', network: 'two' },
};

test.each([
  ['127.66.0.10', 'here', '127.66.0.10', '127.66.0.10'],
  ['127.66.0.10', 'far', '127.66.0.10', '127.66.0.10'],
  ['127.66.0.10', 'beside', '127.66.0.10', undefined],
  ['127.66.0.10', 'down', '127.66.0.10', undefined],
  ['0.0.0.0', 'here', 'here.test', '::'],
  ['0.0.0.0', 'far', 'far.test', undefined],
])('the ENI %s of an HSM on "%s" is at %s, and listens here on %s', (eniIp, on, host, listen) => {
  const roster = { placement: () => on, presence: (id: string) => PRESENT[id] };
  const parts = [{ record: { eniIp } }, { roster, record: { id: 'here' } }, { bind: '::' }];
  expect(locateEni(...(parts as Parameters<typeof locateEni>))).toEqual({ host, listen });
});

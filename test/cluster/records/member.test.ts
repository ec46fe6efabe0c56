import { expect, test } from 'vitest';
import { fetchHsmStatus, type Member } from '../../../src/cluster/records/member.js';

test.each([
  [{ eniIp: '192.0.2.1' }, undefined, '192.0.2.1', undefined],
  [{ eniIp: '192.0.2.1' }, '192.0.2.1', '192.0.2.1', undefined],
  [{ eniIp: '192.0.2.1' }, '192.0.2.2', '192.0.2.2', '192.0.2.1'],
  [{ eniIp: '0.0.0.0', privateIp: '10.42.0.10' }, 'keyspan-b', 'keyspan-b', '10.42.0.10'],
  [{ eniIp: '127.66.0.10' }, 'keyspan-b', '127.66.0.10', undefined],
])('the status of %o on the machine %s shows %s and %s', async (record, host, ...expected) => {
  const member = { record, supervisor: { host } } as Member;
  const { eniIp, privateIp } = await fetchHsmStatus(member);
  expect([eniIp, privateIp]).toEqual(expected);
});

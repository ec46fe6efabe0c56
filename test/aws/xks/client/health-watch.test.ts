import { expect, test } from 'vitest';
import type { Logger } from '../../../../src/core/logs/log.js';
import type { XksResponses } from '../../../../src/xks/responses.js';
import { XksFailure } from '../../../../src/xks/failure.js';
import { HealthWatch } from '../../../../src/aws/xks/client/health-watch.js';
import { eventually } from '../../../support/daemon/daemon-fixture.js';

type Health = XksResponses['GetHealthStatus'];

const makeHealth = (...states: Health['ekmFleetDetails'][number]['healthStatus'][]): Health => ({
  xksProxyFleetSize: 1,
  xksProxyVendor: 'a',
  xksProxyModel: 'b',
  ekmVendor: 'c',
  ekmFleetDetails: states.map((healthStatus, at) => ({
    id: `ekm-${at}`,
    model: 'd',
    healthStatus,
  })),
});

test('each change in health is logged once', async () => {
  const lines: string[] = [];
  const note =
    (level: string) =>
    ({ health }: { health: string }): number =>
      lines.push(`${level} ${health}`);
  const log = { info: note('info'), warn: note('warn') } as unknown as Logger;
  const answers: (() => Health)[] = [
    () => makeHealth('ACTIVE', 'ACTIVE'),
    () => makeHealth('ACTIVE', 'DEGRADED'),
    () => makeHealth('ACTIVE', 'DEGRADED'),
    () => {
      throw new XksFailure('TimedOut', 'late');
    },
    () => makeHealth('ACTIVE'),
  ];
  const ask = async (): Promise<Health> => (answers.shift() ?? (() => makeHealth('ACTIVE')))();
  using _ = new HealthWatch(ask, { keyStore: 'cks-1', log, intervalMs: 5 });
  await eventually(async () => (lines.length >= 3 ? true : undefined), 'three changes');
  expect(lines).toEqual(['warn ekm-1 DEGRADED', 'warn TimedOut', 'info ACTIVE']);
});

import { expect, test } from 'vitest';
import { mkdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Metrics } from '../../src/audit/metrics.js';
import { readVersion } from '../../src/core/package-file.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { findHome } from '../../src/home/find-home.js';
import { OperatorServer } from '../../src/operator/server.js';
import { silentLog } from '../support/silent-log.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('an action is refused until its service has started', async () => {
  const home = findHome(temporaryDirectory());
  mkdirSync(dirname(home.operatorSocket), { recursive: true, mode: 0o700 });
  using _runtime = { [Symbol.dispose]: () => rmSync(home.runtime, { recursive: true }) };
  await using admin = new OperatorServer({
    handlers: { Version: async () => ({ version: readVersion() }) },
    metrics: {} as Metrics,
    log: silentLog(),
  });
  await admin.listen(home.operatorSocket);
  await expect(callOperator(home, 'SnapshotList')).rejects.toMatchObject({
    code: 'KeyspanRefused',
  });
  admin.add({ SnapshotList: async () => ({ snapshots: [] }) });
  expect(await callOperator(home, 'SnapshotList')).toEqual({ snapshots: [] });
});

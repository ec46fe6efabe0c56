import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { curlKms } from '../../support/faults/curl-kms.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('the kept audit log has the last request of the command', async () => {
  using directory = new RunDirectory();
  const logs = temporaryDirectory();
  const script = curlKms('DescribeKey', '{"KeyId":"alias/none"}');
  await directory.run(['--hsms', '1', '--keep-logs', logs, '--', 'sh', '-c', script]);
  expect(readFileSync(join(logs, 'audit.jsonl'), 'utf8')).toContain('NotFoundException');
});

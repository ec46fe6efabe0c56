import { relative } from 'node:path';
import { expect } from 'vitest';
import { listNeededLines } from '../../../scripts/test-tools.mjs';
import { packageFile } from '../../../src/core/package-file.js';
import { THROUGH_FOLLOWER } from '../machines/follower.js';
import { linkPrograms } from './declared-programs.js';

/** Runs before each test file, and gives it a PATH with only the programs that it needs. */
const lines = listNeededLines(relative(packageFile('.'), expect.getState().testPath ?? ''));
if (THROUGH_FOLLOWER) lines.push({ programs: ['etcd', 'etcdctl'] });
process.env['PATH'] = linkPrograms(lines, process.env['TESTS_AWS_CLI']);

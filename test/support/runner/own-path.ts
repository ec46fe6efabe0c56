import { relative } from 'node:path';
import { expect } from 'vitest';
import { listNeededLines, TOOL_LINES } from '../../../scripts/test-tools.mjs';
import { packageFile } from '../../../src/core/package-file.js';
import { THROUGH_FOLLOWER } from '../machines/follower.js';
import { linkPrograms } from './declared-programs.js';

/** Runs before each test file, and gives it a PATH with only the programs that it needs. */
const lines = listNeededLines(relative(packageFile('.'), expect.getState().testPath ?? ''));
if (THROUGH_FOLLOWER)
  lines.push(...TOOL_LINES.filter(({ kind, tools }) => kind === 'slow' && /^etcd/.test(tools[0])));
process.env['PATH'] = linkPrograms(lines, process.env['TESTS_AWS_CLI']);

import { expect } from 'vitest';
import { THROUGH_FOLLOWER } from '../machines/follower.js';
import { findRun } from './declared-programs.js';

/**
 * Runs before each test file, and gives it a PATH with only the programs that its run installs. A
 * follower needs etcd, so it belongs to the slow run.
 */
const run = THROUGH_FOLLOWER ? 'slow' : findRun(expect.getState().testPath ?? '');
process.env['PATH'] = process.env[run === 'slow' ? 'TESTS_SLOW_PATH' : 'TESTS_QUICK_PATH'];

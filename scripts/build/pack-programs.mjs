import { PROLOGUE } from '../../dist/core/processes/node-flags.js';

/** The daemon starts work between its stages; see src/daemon/main.ts. */
const DAEMON_STAGES = ['config.js', 'open-home.js', 'daemon.js'];
const CLI_STAGES = [
  'program.js',
  '../installation/operator-client.js',
  'installation/up.js',
  '../verdicts/runner/single-run.js',
];

/**
 * Each entry has the folder, the entry module and the bundle name. A bundle stays in its module's
 * folder because it locates other files relative to itself.
 *
 * `stages` are modules that most runs load, in that order. Each gets one chunk with everything that
 * it adds. The bundler would divide them into hundreds of chunks, and each costs a millisecond.
 * @type {[string, string, string, { prologue?: string, stages?: string[] }?][]}
 */
export const PROGRAMS = [
  ['dist/daemon', 'main.js', 'program', { prologue: PROLOGUE, stages: DAEMON_STAGES }],
  ['dist/daemon/home', 'move-store.js', 'move-store'],
  ['dist/hsm', 'program.js', 'program', { prologue: PROLOGUE }],
  ['dist/hsm', 'install-worker.js', 'install-worker'],
  ['dist/hsm', 'heartbeat-worker.js', 'heartbeat-worker'],
  ['dist/store/sqlite', 'sqlite-worker.js', 'sqlite-worker'],
  ['dist/hsm', 'token/examination/main.js', 'examination'],
  ['dist/cli', '../installation/softhsm/delete-token.js', 'delete-token'],
  ['dist/cli', '../core/text/yaml-process.js', 'yaml-process'],
  ['dist/cli', 'main.js', 'keyspan', { stages: CLI_STAGES }],
  ['dist/cli', '../cloudhsm-client/cli/main.js', 'cloudhsm-cli'],
];

import { PROLOGUE } from '../dist/core/node-flags.js';

/**
 * Each entry has the folder, the entry module, the bundle name and an optional prologue. A bundle
 * stays in its module's folder because it locates other files relative to itself.
 */
export const PROGRAMS = [
  ['dist/daemon', 'main.js', 'program', PROLOGUE],
  ['dist/daemon/home', 'move-store.js', 'move-store'],
  ['dist/hsm', 'program.js', 'program', PROLOGUE],
  ['dist/hsm', 'install-worker.js', 'install-worker'],
  ['dist/hsm', 'heartbeat-worker.js', 'heartbeat-worker'],
  ['dist/store/sqlite', 'sqlite-worker.js', 'sqlite-worker'],
  ['dist/token', 'examination/main.js', 'examination'],
  ['dist/cli', '../installation/softhsm/delete-token.js', 'delete-token'],
  ['dist/cli', 'main.js', 'keyspan'],
  ['dist/cli', '../cloudhsm-client/cli/main.js', 'cloudhsm-cli'],
];
